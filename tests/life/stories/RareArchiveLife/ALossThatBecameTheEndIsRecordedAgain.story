life archive
seed 21000097
operator repair
shows missing file
1 export
2 record
3 record
4 reconcile
5 export
6 reconcile
7 record
8 export
9 export
10 record
11 backup: good backup
12 record
13 export
15 seal
16 refetch
17 backup: good backup
18 harm
19 seal
20 harm: overwritten sector in varve-record.json
21 repair: repair by fill; harmless repair; kill
23 record
24 outage
25 export
26 new column
27 follow
28 record
30 export
31 record
32 outage: kill
33 restore: restored
34 outage: kill
35 seal
36 outage
37 follow
38 record: overwritten sector in seg_0000000000.idx
39 export
40 repair
41 reconcile
42 record
43 export
44 harm: shortened file in seg_0000000000.jss
45 follow
46 record
47 record
48 restore: restored
49 harm
50 record
51 record
52 refetch
53 follow
54 dataset
55 outage
56 export: overwritten sector in seg_0000000001.idx
57 record
58 record
59 reconcile
60 reconcile
61 restore: restored
62 reconcile
63 crash: power failure
64 crash: power failure
65 export
67 compact
68 backup: good backup
69 record
70 seal
71 dataset
72 export
73 harm: zeroed sector in varve-compaction.json
74 record
75 export
76 record
77 harm: missing file in seg_0000000002.jss
78 harm: emptied file in seg_0000000003.jss
79 record
80 reconcile
81 backup: good backup
82 backup: good backup
83 record
84 backup: good backup
85 crash: kill
86 follow
87 new column
88 new column
89 record
90 seal
91 outage
92 new column
93 export
94 seal
95 follow
96 export
97 recover
98 seal
99 export
100 export
102 crash: power failure
103 outage
104 reconcile
105 refetch
106 export
107 record
108 backup: good backup
110 backup: good backup
111 follow
112 get
113 reconcile
114 record: overwritten sector in seg_0000000000.idx
115 record
116 record
117 crash: power failure; shortened file in seg_0000000000.idx
118 record
119 seal
120 backup: good backup
121 export
122 get
123 seal
124 export
finish
