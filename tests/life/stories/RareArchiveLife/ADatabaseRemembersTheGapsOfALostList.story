life archive
seed 31000222
operator repair
shows filled column
1 export
2 new table
3 backup: good backup
4 compact
5 record
6 harm: flipped bit in varve-record.json
7 export
8 record
9 repair
10 export
11 follow
12 follow
13 export
14 refetch
15 follow
16 refetch
17 compact
18 refetch
19 get
20 seal
21 compact
22 seal
23 backup: good backup
24 export
25 record
26 get
27 backup: good backup
28 seal
29 harm: missing file in varve-record.json
30 harm: flipped bit in seg_0000000002.jss
31 record
32 new column
33 repair: repair by fill; harmless repair
34 export
35 backup: good backup
36 record
37 record
38 outage
39 backup: good backup
41 export
42 seal
43 seal
44 outage
45 outage
46 restore: restored
48 recover
50 reconcile
52 new table
53 export
54 record
55 harm: emptied file in varve-gaps.jsonl
56 repair
57 record
59 harm: shortened file in seg_0000000002.jss
60 harm: zeroed sector in seg_0000000003.jss
61 get
62 export
63 repair: repair by salvage; harmful repair
64 record
65 export
66 outage
67 compact
68 reconcile
69 get
70 record
71 record
72 export
73 new table
74 harm: unreadable sector in seg_0000000000.jss
75 harm: missing file in varve-gaps.jsonl
76 export
77 repair: repair by fill; harmless repair
78 outage
79 record
80 backup: good backup
82 harm: emptied file in varve-compaction.json
83 seal
84 refetch
85 compact
87 record
88 harm
89 record
90 export
91 harm
92 crash: kill
93 seal
94 export
95 refetch
96 harm: flipped bit in seg_0000000003.jss
97 new table
98 record
99 record
100 repair: repair by salvage; harmless repair
101 export
102 record
103 export
104 outage
105 new column
106 harm
107 refetch
108 seal
109 record
110 record
111 get
112 seal
113 harm
114 record
115 record
116 export
117 harm: flipped bit in seg_0000000001.jss
118 export
120 crash: kill
121 record
122 export
123 follow
124 record
finish: repair by fill; harmless repair
