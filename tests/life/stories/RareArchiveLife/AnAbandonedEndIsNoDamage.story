life archive
seed 45000140
operator repair
shows repair by fill
0 seal
1 export
2 export
3 record
4 record
6 record
7 refetch
8 harm: flipped bit in seg_0000000001.jss
9 backup: failed backup
10 new table
11 backup: failed backup
12 export
13 record
14 record
15 export
16 reconcile
17 seal
18 export
19 harm: shortened file in seg_0000000000.jss
20 repair: repair by salvage; harmful repair
21 follow
22 seal
23 reconcile
24 record
25 backup: good backup
27 seal
28 record
29 export
30 record
32 export
33 outage
34 harm: overwritten sector in seg_0000000003.jss
35 export
36 record
37 reconcile
38 record
39 export
40 follow
41 backup: failed backup
42 outage
43 backup: failed backup
44 seal
45 restore: restored
46 record
48 new column
49 export
50 harm: zeroed sector in varve-gaps.jsonl
51 export
52 record
53 export
54 record
55 export
56 seal
58 refetch
59 seal
60 record
61 recover
62 seal
63 record
64 export
65 seal
66 harm: emptied file in varve-gaps.jsonl
67 follow
68 restore: restored
69 export
70 backup: good backup
71 outage
72 export
73 export
74 harm: unreadable sector in seg_0000000001.jss
75 compact
76 seal
77 reconcile
78 export
79 backup: failed backup
80 harm: unreadable sector in varve-gaps.jsonl
81 repair: repair by fill; harmless repair
82 export
83 export
84 get
85 record
86 refetch
87 record
88 record
89 refetch
90 record
91 record
93 export
94 harm
95 restore: restored
96 compact
97 seal
98 record
99 export
100 recover
101 record
102 record
103 reconcile
104 export
105 record
106 export
107 seal
108 follow
109 follow
110 compact
111 record
112 seal
113 harm: zeroed sector in varve-compaction.json
114 record
115 repair
116 follow
117 record
118 export
119 compact
120 record
121 record
122 outage
123 reconcile
124 record
finish
