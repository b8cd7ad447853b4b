life archive
seed 70000038
operator verify
shows salvage
0 export
1 reconcile
2 crash: power failure
3 follow
4 export
5 refetch
6 reconcile
7 record
8 export
9 record
11 crash: power failure
12 backup: good backup
13 record
14 export
15 export
16 record
17 record
19 record
21 record
22 record
24 outage
25 get
26 reconcile
27 record
28 record
29 follow
30 reconcile
31 record
32 record
33 new column
34 outage
36 export
37 harm: flipped bit in seg_0000000000.jss
38 record
39 outage
40 new column
41 crash: kill
42 harm: unreadable sector in a temporary file
43 backup: failed backup
44 get
45 repair: salvage
46 record
47 seal
48 new column
50 record
51 new column
52 export
53 record
54 seal
55 refetch
56 record
57 export
58 seal
59 backup: good backup
60 backup: good backup
62 export
64 get
65 refetch
66 recover
67 outage
68 follow
69 export
70 export
71 export
73 restore: restored
74 record
77 export
78 harm: flipped bit in varve-gaps.jsonl
79 seal
80 record
81 record
82 record
83 repair
85 follow
86 record
87 new table
88 export
89 record
90 seal
92 refetch
93 export
95 backup: good backup
98 harm: zeroed sector in seg_0000000004.jss
100 repair: salvage
101 harm: flipped bit in seg_0000000004.jss
102 backup: failed backup
103 compact
104 export
106 record
107 export
108 compact
109 follow
110 follow
111 repair: salvage with a backup
112 harm: missing file in seg_0000000002.jss
113 harm: zeroed sector in varve-gaps.jsonl
114 new column
115 repair: salvage
116 restore: restored
117 outage
118 export
119 seal
120 recover
122 reconcile
123 get
124 outage
finish
