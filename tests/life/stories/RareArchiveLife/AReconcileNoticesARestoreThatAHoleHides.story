life archive
seed 71002107
operator verify
shows guarded reconcile
1 outage
2 record
3 harm: overwritten sector in varve-record.json
4 export
5 export
6 follow
7 record
8 record
9 record
10 record
11 export
12 refetch
13 record
14 repair
15 seal
16 record
17 export
18 harm: missing file in varve-record.json
19 outage
20 follow
21 seal
23 record
24 seal
25 seal: kill
26 record
27 record
28 record
29 crash: power failure
30 outage
31 compact
32 record
33 repair
34 backup: good backup
35 export
37 record
38 refetch
39 reconcile
40 crash: kill
41 restore: restored
42 record
43 export
44 record
45 record
46 record
47 new column
48 record
49 export
50 harm: flipped bit in seg_0000000005.jss
51 recover: salvage with a backup
52 reconcile
53 record
54 export
55 export
56 seal
57 seal
58 record
59 compact
60 harm: emptied file in varve-compaction.json
61 export
62 record
63 record
64 backup: good backup
65 follow
66 record
67 record
68 seal
69 export
70 harm
71 harm: unreadable sector in seg_0000000006.jss
72 refetch
73 export
74 new column
75 record
76 record
77 record
78 restore: restored
79 record
80 get
81 record
82 record
83 crash: power failure
84 harm: unreadable sector in seg_0000000007.jss
85 seal
86 harm
87 follow
88 export
89 record
90 reconcile
92 record
93 export
94 backup: failed backup
95 record
96 seal
97 repair: salvage with a backup
98 seal
99 export
100 record
103 record
104 outage
105 backup: good backup
106 compact
107 record
109 recover
110 refetch
111 export
112 record
113 get
114 harm: flipped bit in varve-retention.json
115 record
116 export
117 follow
118 record
119 export
120 record
121 crash: power failure
122 new table
123 repair
124 outage
finish
