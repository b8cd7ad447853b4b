life archive
seed 21000152
operator repair
shows unreadable sector
0 record
1 recover
2 export
3 dataset
4 seal
6 record
7 export
8 get
9 record
10 harm
11 dataset
12 dataset
13 export
14 new table
15 harm: zeroed sector in varve-record.json
16 export
17 record
18 outage
19 export
20 repair
21 harm
22 export
23 follow
24 record
25 record
26 reconcile
27 seal
28 crash: power failure
29 record
30 record
32 restore
33 record
34 seal
35 export
37 export
38 export
39 backup: good backup
40 compact
41 dataset
42 export
43 dataset
44 refetch
45 refetch
46 harm: unreadable sector in varve-compaction.json
47 seal
48 reconcile
49 crash: power failure
50 follow
51 seal
52 record
53 seal
54 record
55 reconcile
56 compact
57 harm: missing file in varve-gaps.jsonl
58 record
59 record
60 record
61 follow
62 get
63 record
64 compact
65 record
66 repair: repair by fill; harmful repair
68 outage
69 record
70 record
71 export
72 harm: overwritten sector in seg_0000000001.jss
73 outage
74 export
75 follow
76 export
77 dataset
78 crash: kill
79 record
80 recover: repair by salvage; harmless repair
82 backup: good backup
83 harm: unreadable sector in varve-compaction.json
84 get
85 export
86 repair: repair by salvage; harmful repair
87 backup: good backup
89 refetch
90 export
91 reconcile
92 record
93 crash: power failure
94 export
95 export
96 outage
97 export
98 backup: good backup
99 export
100 record
101 export
102 record
103 reconcile
104 seal
105 harm
106 outage
107 new table
108 reconcile
109 record
110 record
111 new table
112 harm: overwritten sector in seg_0000000007.jss
113 record
114 harm: zeroed sector in varve-gaps.jsonl
115 export
116 backup: failed backup
117 seal
118 record
119 record
120 backup: failed backup
121 record
122 harm: emptied file in seg_0000000006.jss
123 reconcile
124 record
finish: repair by salvage; harmful repair
