life archive
seed 46000211
operator repair
shows unreadable sector
0 restore
1 harm: flipped bit in seg_0000000000.jss
2 follow
3 record
4 record
5 record
6 record
7 repair: repair by salvage; harmful repair
8 record
9 export
10 harm
11 restore
12 seal
13 record
15 seal
16 crash: power failure
17 seal
18 seal
19 harm: unreadable sector in a temporary file
20 record
21 seal
22 crash: kill
23 harm: kill
24 crash: kill
25 record
26 harm
27 follow
28 restore
29 harm: missing file in seg_0000000001.jss
30 export
31 follow
32 export
33 record
34 backup: failed backup
35 record
36 reconcile
37 record
38 follow
39 export
40 export
41 record
42 repair: repair by salvage; harmful repair
44 seal
45 reconcile
46 backup: good backup
47 record
48 export
50 record
51 seal
52 export
53 outage
54 refetch
55 record
57 record
58 reconcile: flipped bit in seg_0000000004.idx
59 repair
60 record
61 harm: flipped bit in seg_0000000003.jss
62 get
63 get
64 export
65 export
66 outage
67 recover: repair by fill; harmless repair
68 outage
69 reconcile
70 reconcile
72 harm: unreadable sector in varve-record.json
73 reconcile
74 record
75 export
76 seal
77 reconcile
78 new column
79 repair: repair by fill; harmless repair
80 backup: good backup
81 export
82 seal
83 export
84 record
85 follow
86 record
87 crash: power failure
88 reconcile
89 refetch
90 backup: good backup
91 seal
93 record
94 follow
95 record
96 reconcile
97 get
99 record: kill
100 seal
101 seal
102 export
103 record
105 seal
106 export: emptied file in seg_0000000003.idx
107 backup: good backup
108 seal
109 backup: good backup
110 dataset
111 record
112 follow
115 record
116 record
117 refetch
118 follow
119 seal
120 new column
121 follow
122 follow
123 outage
124 record
finish
