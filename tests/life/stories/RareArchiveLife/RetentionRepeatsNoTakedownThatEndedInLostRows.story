life archive
seed 80215
operator repair
shows retention
0 seal
1 follow
2 export
3 record
4 export
5 harm: flipped bit in seg_0000000000.jss
6 crash: kill
7 follow
8 harm
9 follow
10 reconcile
11 compact
12 repair: repair by salvage; harmless repair; kill
13 seal: kill
14 record
15 new column
16 export
17 reconcile
18 export
19 export
21 follow
22 new column
23 follow
24 export
25 export
26 outage
27 backup: good backup
28 seal
29 record
30 get
32 export
33 follow
34 repair
35 record
36 new column
37 record
38 follow
39 record
40 reconcile
41 seal
42 backup: good backup
43 new column
44 export
45 follow
46 record
47 follow
49 record
50 compact
51 follow
52 export
53 seal
54 crash: kill
55 refetch
56 record
57 new table: zeroed sector in seg_0000000001.idx
58 follow: zeroed sector in seg_0000000004.idx
59 export
60 follow
61 record
62 new table
63 new column
64 record: zeroed sector in seg_0000000002.idx
65 seal
66 seal
67 refetch
68 record
69 record
70 crash: kill
72 record
73 export
74 backup: good backup
75 seal
76 new column
77 new column
78 seal
79 record
80 harm: shortened file in varve-compaction.json
81 export
82 follow
83 outage
84 harm: unreadable sector in seg_0000000000.jss
85 reconcile
86 repair: repair by fill; harmless repair
87 export
88 reconcile
89 record
91 export
92 outage
93 export
94 record
95 follow
96 harm: shortened file in seg_0000000004.jss
97 compact
98 outage
99 outage
100 record
101 harm: zeroed sector in varve-retention.json
102 repair: repair by salvage; harmful repair
103 new table
104 reconcile
105 reconcile
107 follow
108 export
110 seal
111 record
112 seal
113 repair
115 record
116 compact
117 export
118 export
119 export
120 harm: zeroed sector in varve-retention.json
121 record
122 record
123 record
124 record
finish
