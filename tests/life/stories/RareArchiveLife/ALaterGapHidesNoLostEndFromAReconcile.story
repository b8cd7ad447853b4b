life archive
seed 7320160
operator repair
shows reconcile
2 harm
3 follow
5 backup: good backup
6 compact
7 record
8 seal
11 record
13 harm: unreadable sector in seg_0000000001.jss
14 seal
15 repair: repair by salvage; harmful repair
16 record
17 record
18 restore: restored
19 refetch
20 restore: restored
21 new table
22 record
23 seal
24 seal
25 export
26 harm: flipped bit in seg_0000000000.jss
27 repair: repair by salvage; harmless repair
28 backup: good backup
29 outage
30 reconcile
31 follow
32 export
33 compact
34 new column
35 backup: good backup
36 seal
38 record
39 dataset
41 refetch
42 export
43 new table
44 export
45 harm
46 export
47 record
48 export
49 outage
50 record
51 harm: flipped bit in varve-record.json
52 record
53 dataset
54 outage
55 repair
56 harm: shortened file in seg_0000000001.jss
57 seal
58 seal
59 seal
60 seal
61 reconcile
62 record
63 record
64 new table
65 record
66 seal
67 harm: unreadable sector in varve-gaps.jsonl
68 repair: repair by salvage; harmful repair
69 record
70 new column
71 outage
72 record
73 record
74 follow
75 record
76 export
77 export
78 reconcile
79 new table
80 record
81 outage
82 record
83 backup: good backup
84 record
85 backup: good backup
86 new column
87 restore: restored
88 refetch
89 dataset
90 record
91 follow
92 record
93 compact
94 record
95 record
96 dataset
97 recover
98 record
99 seal
101 reconcile
102 get
103 export
104 follow
105 record
106 restore: restored
107 export
108 follow
109 get
111 harm: unreadable sector in varve-gaps.jsonl
112 record
113 reconcile
114 export
115 seal
116 backup: failed backup
117 backup: failed backup
118 reconcile
119 restore: restored
120 follow
121 harm: zeroed sector in varve-compaction.json
122 compact
123 outage
124 seal
finish
