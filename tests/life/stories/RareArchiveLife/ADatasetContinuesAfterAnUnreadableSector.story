life archive
seed 7320056
operator repair
shows unreadable sector
0 new table
2 export
4 reconcile
5 record
6 compact
7 export
8 seal
9 seal
10 record
11 backup: good backup
12 record
14 dataset
15 restore: restored
16 follow
18 harm: flipped bit in seg_0000000000.jss
19 refetch
20 record
21 seal
22 restore: restored
23 backup: good backup
24 new table
25 export
26 export
27 compact
28 seal
29 new table
30 export
31 harm
32 record
33 export
34 record
35 dataset
36 reconcile
37 outage
38 dataset
39 reconcile
40 reconcile
41 seal
42 export
43 reconcile
45 follow
46 record
47 follow
48 reconcile
49 record
50 backup: good backup
51 record
52 dataset
53 refetch
54 export
55 record
56 export
57 backup: good backup
58 backup: good backup
59 seal
60 follow
61 reconcile
63 new table
64 record
65 reconcile
66 export
67 record
68 record
69 new column
70 record
72 record
74 export
75 follow
76 harm: emptied file in varve-compaction.json
77 follow
78 export
79 repair: repair by fill; harmless repair
80 dataset
81 reconcile
82 dataset
83 follow
84 record
85 seal
86 restore: restored
87 record
88 follow
89 record
90 export
92 harm: shortened file in seg_0000000000.jss
93 harm: flipped bit in varve-gaps.jsonl
94 export
95 follow
96 new column
97 seal
98 reconcile
99 follow
100 new table
101 record
102 new column
103 harm: shortened file in seg_0000000004.jss
104 record
105 record
106 reconcile
107 record
108 follow
109 repair: repair by fill; harmless repair
110 record
111 harm: unreadable sector in seg_0000000003.jss
112 record
113 follow
114 reconcile
115 dataset
116 seal
117 record
118 follow
119 repair: repair by salvage; harmful repair
120 seal
121 seal
122 dataset
finish
