life archive
seed 41000193
operator verify
shows guarded reconcile
0 harm: flipped bit in varve-record.json
1 record
2 record
3 record
4 export
5 export
6 repair
7 recover
9 get
10 export
11 reconcile
12 export
13 seal
14 follow
15 restore
17 crash: kill
18 outage
19 follow
20 outage
21 record
22 backup: good backup
23 follow
24 get
25 refetch
26 harm: unreadable sector in seg_0000000001.jss
28 follow
29 crash: kill
30 export
31 record
32 record
33 record
34 follow
35 compact
36 seal
37 new column
38 recover: salvage
39 record
41 seal
42 export
43 record
44 new column
45 record
46 harm: flipped bit in seg_0000000001.jss
47 restore: restored
49 record
50 record
51 reconcile
52 get
53 reconcile
54 outage
55 outage
56 export
58 new column
59 reconcile
60 new column: kill
61 refetch
62 outage
63 backup: good backup
64 record
65 outage
66 export
67 recover
68 record
69 seal
70 backup: good backup
72 new table
74 export
75 follow
76 reconcile
77 export
78 export
79 record
80 record
81 backup: good backup; unreadable sector in seg_0000000001.idx
82 get
83 export
84 record
86 new column
87 harm: unreadable sector in seg_0000000001.jss
88 compact
89 record
90 record
91 restore: restored
92 harm
94 export
95 new table
96 follow
97 restore: restored
98 get
99 record
100 export
101 record
102 seal
103 reconcile
104 export: kill
105 seal
107 reconcile: flipped bit in seg_0000000003.idx
108 reconcile
109 backup: good backup
110 follow
111 refetch: kill
112 record
113 export
115 record
116 harm: shortened file in seg_0000000001.jss
118 record
119 new column
120 recover: salvage
121 crash: power failure
122 export
123 reconcile
124 record
finish
