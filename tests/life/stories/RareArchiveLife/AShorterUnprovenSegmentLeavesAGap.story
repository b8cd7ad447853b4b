life archive
seed 22000256
operator repair
shows consent to unproven data
0 reconcile
1 record
2 seal
3 dataset
4 export
5 refetch
6 record
7 export
8 reconcile
9 reconcile
10 export
11 get
12 export
13 record
14 compact
15 backup: good backup
16 harm: emptied file in seg_0000000000.jss
17 repair: repair by salvage; harmful repair
18 harm: unreadable sector in seg_0000000000.jss
19 record
20 refetch
21 outage
22 record
23 record
24 record
25 dataset
26 outage
27 backup: failed backup
28 record
29 dataset
30 restore: restored
31 export
32 export
33 record
34 export
35 export
36 record
37 dataset
40 record
41 record
42 follow
43 export
44 reconcile
45 reconcile
47 seal
48 crash: kill
49 follow
50 follow
52 reconcile
53 backup: good backup
54 backup: good backup
55 seal
56 seal
57 record
58 compact
59 harm: missing file in seg_0000000004.jss
60 record
61 reconcile
62 reconcile
63 follow
64 harm: emptied file in seg_0000000002.jss
65 seal
66 backup: failed backup
67 record
68 new column
69 record
70 export
71 record
72 crash: kill
73 repair: repair by fill; harmless repair
75 restore: restored
76 export
77 get
78 seal
79 dataset
80 harm: missing file in seg_0000000000.jss
81 record
82 reconcile
83 export
84 export
85 repair
86 record
87 seal
88 follow
89 compact
90 reconcile
91 record
92 seal
93 harm: missing file in seg_0000000004.jss
94 export
95 export
96 harm
97 record
98 export
99 harm: emptied file in seg_0000000003.jss
100 reconcile
101 export
102 backup: failed backup
103 repair: consent to unproven data; repair by fill; harmful repair
104 export
105 seal
106 export
107 outage
108 record
109 refetch
110 dataset
111 follow
112 follow
113 dataset
114 export
116 record
117 seal
118 seal
120 outage
121 harm: unreadable sector in seg_0000000000.jss
122 record
123 harm: overwritten sector in varve-record.json
124 compact
finish: repair by fill; harmless repair
