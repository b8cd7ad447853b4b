life archive
seed 43000217
operator repair
shows repair by fill
0 compact
1 export
2 reconcile
3 record: unreadable sector in seg_0000000000.idx
4 export
5 new column
6 harm: missing file in varve-record.json
7 harm
8 repair
10 compact
11 crash: power failure
12 record
13 harm: zeroed sector in seg_0000000001.jss
14 compact
15 repair: repair by salvage; harmful repair
17 seal
18 record
19 seal
20 record
21 new table
22 repair
23 record
25 record
27 reconcile
28 reconcile: kill
29 refetch
30 record
31 record
32 backup: good backup
33 repair
34 new table
35 record
36 reconcile
37 record
38 backup: good backup
40 get
41 record
42 repair
43 record
44 export
45 backup: good backup; overwritten sector in seg_0000000000.idx
46 seal
47 record
48 refetch
49 harm: shortened file in varve-record.json
50 refetch
51 follow
52 record
53 backup: good backup
54 record
55 repair
56 reconcile: shortened file in seg_0000000004.idx
57 export
58 compact
59 harm: missing file in seg_0000000001.jss
60 get
61 get
62 record
63 seal
64 harm
65 export
66 follow
67 harm: shortened file in varve-compaction.json
68 repair: repair by fill; harmless repair
69 record
70 backup: good backup
71 follow
72 record
73 export
74 export
75 backup: good backup
76 record
77 seal
78 record
79 export
80 seal
81 crash: power failure
82 export
83 dataset
84 record
85 harm: missing file in seg_0000000008.jss
86 compact
87 recover: repair by salvage; harmful repair
88 outage
89 seal
91 restore: restored
92 harm: flipped bit in seg_0000000006.jss
93 dataset
94 harm: missing file in seg_0000000002.jss
95 export
96 refetch: kill
97 dataset
99 seal
100 refetch
101 harm: zeroed sector in seg_0000000001.jss
102 backup: failed backup
103 record
104 backup: failed backup
105 harm: shortened file in seg_0000000000.jss
106 record
107 record
109 harm: overwritten sector in seg_0000000004.jss
110 seal
111 follow
112 record
113 new column
114 reconcile
115 compact
116 export
117 export
118 refetch
119 compact
120 get
121 repair: repair by fill; harmless repair
122 seal
123 export
124 record
finish
