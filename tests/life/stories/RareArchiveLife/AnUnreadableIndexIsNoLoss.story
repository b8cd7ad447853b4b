life archive
seed 920015
operator repair
shows damaged index
1 harm: unreadable sector in varve-record.json
2 seal
3 record
4 compact
5 reconcile
6 repair: repair by salvage; harmful repair
7 backup: good backup
8 export
9 export
10 export
11 backup: good backup
12 seal
13 refetch
14 seal
15 seal
16 new table
17 export
19 export
20 harm: overwritten sector in varve-compaction.json
21 record
22 seal
23 seal
25 harm: shortened file in seg_0000000001.jss
26 follow
27 record
28 compact
29 refetch
30 get
31 recover: repair by salvage; harmful repair
32 harm
33 record
34 harm: missing file in seg_0000000001.jss
35 record
36 get
37 new table
38 dataset
39 reconcile: kill
40 export
41 outage
42 record
43 follow: kill
44 seal
45 follow
46 seal
47 record
48 follow
49 repair
50 seal
51 backup: good backup
52 refetch
53 record
54 new table
55 follow
56 new column
57 reconcile
59 refetch: kill
61 new column
63 record
64 record
65 new table
66 reconcile
67 repair
68 export
69 record
70 reconcile
71 record
72 export
73 record
74 repair
75 record: overwritten sector in seg_0000000004.idx
76 harm: overwritten sector in seg_0000000003.jss
77 record
78 repair: repair by fill; harmless repair
79 export
80 export
81 seal
82 get
83 export
84 outage
85 harm: flipped bit in seg_0000000003.jss
86 export
87 export
88 record
89 seal
90 repair: repair by fill; harmless repair
91 repair
92 harm: zeroed sector in seg_0000000003.jss
93 record
94 harm: emptied file in varve-compaction.json
96 repair: repair by fill; harmless repair
97 seal
98 recover
99 compact
100 refetch: kill
101 follow
102 record
103 new column
104 follow
105 get
107 repair
109 outage
110 harm
111 refetch: overwritten sector in seg_0000000003.idx
112 export
113 follow
114 recover
115 backup: good backup
116 record
117 record
118 seal
119 reconcile
120 follow
122 export
123 record: unreadable sector in seg_0000000008.idx
124 harm: emptied file in varve-record.json
finish: repair by fill; harmless repair
