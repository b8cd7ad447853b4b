life archive
seed 182741936
operator repair
0 seal
1 backup: good backup
2 reconcile
3 refetch
4 repair
5 export
6 refetch
7 repair
8 record
9 seal
10 backup: good backup
11 outage
12 dataset
13 harm
14 refetch
15 get
16 repair
17 harm: overwritten sector in seg_0000000001.jss
18 get
19 export
20 follow
21 export
22 record
23 get
24 follow
25 outage
26 export
27 recover: repair by salvage; harmful repair
28 record
29 repair
30 crash: power failure
31 outage
32 reconcile
33 compact
34 record
35 repair
36 compact
37 record
38 follow
39 crash: power failure
40 refetch
41 get
42 record
43 repair
44 backup: good backup
45 repair
46 follow
47 record
48 repair
49 record
50 dataset
51 outage
52 seal
53 harm: missing file in seg_0000000004.jss
54 record
55 record
56 new column
57 seal
58 export
59 follow
60 repair
61 reconcile
62 compact
63 seal
64 record
66 follow
67 seal
68 repair
69 record
70 reconcile
71 new table
72 compact
73 export
74 restore: restored
75 repair
76 record
77 dataset
78 follow
79 get
80 harm: emptied file in seg_0000000001.jss
81 record
82 dataset
83 seal
84 reconcile
85 seal
86 export
87 recover: repair by fill; harmless repair
88 seal
89 outage
90 seal
91 seal
92 record
93 seal
94 export
95 repair
96 record
97 restore: restored
98 record
100 compact
101 crash: kill
102 record
103 follow
104 export
105 harm: unreadable sector in seg_0000000003.jss
106 recover: repair by salvage; harmful repair
107 record
108 record
109 dataset
110 export
111 export
112 harm: missing file in seg_0000000001.jss
113 repair: consent to unproven data; repair by fill; harmful repair
114 export
115 backup: good backup
116 record
117 seal
118 compact
119 backup: good backup
finish
