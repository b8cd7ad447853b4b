life archive
seed 72003031
operator repair
shows retention
0 restore
1 harm
2 seal
3 record
4 follow
5 harm: unreadable sector in seg_0000000001.jss; kill
6 new column: kill
7 repair: repair by salvage; harmful repair
8 reconcile
10 get
11 outage
12 refetch
13 outage
14 export
15 seal
16 seal
17 restore: kill
18 harm
20 export
21 refetch
22 record
23 outage
24 export
25 restore
26 follow
27 follow
29 seal
30 record
31 harm
33 export
34 crash: kill
35 harm: emptied file in seg_0000000004.jss
36 harm: unreadable sector in seg_0000000001.jss
37 new column
38 compact
39 record
40 record
41 repair: repair by salvage; harmful repair
42 compact
43 harm: zeroed sector in seg_0000000003.jss
44 new column
45 restore
46 outage
47 backup: failed backup
48 harm: emptied file in seg_0000000000.jss
49 repair: repair by salvage; harmful repair
50 record
51 record
53 harm: unreadable sector in seg_0000000003.jss
54 outage
55 export
56 recover: repair by salvage; harmful repair
57 record
58 export
59 harm: missing file in seg_0000000004.jss
60 backup: good backup
61 get
62 repair
63 dataset
64 harm: overwritten sector in seg_0000000003.jss
65 outage
66 follow
67 record
68 harm: overwritten sector in varve-retention.json
69 follow
70 reconcile
71 get
72 backup: good backup
73 harm: emptied file in seg_0000000002.jss
74 new column
75 recover: consent to unproven data; repair by fill; harmful repair
77 repair
78 new column
79 recover
80 export
81 backup: good backup
82 reconcile
84 follow
85 export
86 record
88 reconcile
89 record
90 seal
91 harm: shortened file in varve-compaction.json
92 record
93 repair
94 compact: zeroed sector in seg_0000000004.idx
95 refetch
96 record
97 harm: unreadable sector in seg_0000000007.jss
98 new table
99 refetch
100 record
102 export
103 harm: zeroed sector in varve-gaps.jsonl
104 record
105 refetch
106 compact
107 seal
108 crash: power failure
109 recover: repair by fill; harmful repair
110 restore: restored
111 harm: emptied file in seg_0000000004.jss
112 record
113 harm: overwritten sector in seg_0000000005.jss
114 repair: repair by salvage; harmful repair
115 export: kill
116 record
117 record
118 record
120 reconcile
121 harm: shortened file in seg_0000000005.jss
122 repair: repair by salvage; harmless repair
123 record
124 seal
finish
