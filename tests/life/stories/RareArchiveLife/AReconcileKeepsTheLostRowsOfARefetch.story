life archive
seed 60000041
operator repair
shows guarded reconcile
0 seal
1 harm: emptied file in seg_0000000000.jss
2 outage
3 harm
4 backup: failed backup
5 seal
6 new table
7 repair
8 harm: missing file in seg_0000000000.jss
10 refetch
11 export
12 outage
13 harm: shortened file in varve-record.json
14 harm
15 backup: good backup
16 new column
17 seal
18 seal
19 outage
20 repair
21 follow
24 harm
25 harm: flipped bit in varve-record.json
26 repair
27 export
28 record
29 export
30 harm: zeroed sector in seg_0000000000.jss
31 repair: repair by fill; harmless repair
32 record
33 record
34 backup: good backup
35 record
36 record
37 record
38 record
40 record
41 harm: emptied file in varve-record.json
42 seal
43 new table
44 outage
45 export
46 repair
47 new table
48 recover
49 repair
50 new table
51 record
52 harm: shortened file in seg_0000000002.jss
53 record
54 record
55 export
56 crash: kill
57 seal
58 repair
59 export
60 reconcile
61 reconcile
62 refetch
63 record
64 compact
65 compact
66 refetch
67 export
68 harm: shortened file in seg_0000000003.jss
69 export
70 record
71 refetch
72 repair: repair by salvage; harmful repair
73 record
75 harm: missing file in varve-compaction.json
76 follow
77 reconcile
79 record
80 get
81 harm: unreadable sector in seg_0000000001.jss
82 record
83 export
84 record
85 restore: restored
86 backup: good backup
87 export
89 export
91 harm: missing file in seg_0000000000.jss
92 harm
93 export
94 refetch
95 record
96 repair
97 record
98 record
99 record
100 export
102 follow
103 harm: shortened file in varve-gaps.jsonl
104 refetch
105 record
106 recover: repair by fill; harmless repair
107 compact
108 new table
109 backup: good backup
110 record
111 backup: good backup
112 reconcile
113 harm: overwritten sector in varve-gaps.jsonl; kill
114 follow
115 record
117 export
118 export
119 seal
120 seal
121 follow
122 get
123 harm: shortened file in seg_0000000004.jss
124 seal
finish: repair by salvage; harmful repair
