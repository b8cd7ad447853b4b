life archive
seed 80186
operator repair
shows reconcile
0 seal
1 export
2 export
4 seal
5 harm: unreadable sector in varve-record.json
6 seal
7 export
8 export
9 harm: emptied file in seg_0000000000.jss
10 record
11 crash: kill
12 record
13 compact
14 outage
15 export
16 repair: repair by salvage; harmful repair
17 record
18 record
19 record
20 follow
21 backup: good backup
22 outage
23 export
24 record
25 seal
26 export
27 harm: missing file in varve-record.json
28 record
29 record
30 outage
31 export
32 repair
33 record
34 record
35 restore: restored
36 new column
38 record
39 refetch
40 new table
41 record
42 record
43 harm: shortened file in seg_0000000000.jss
44 new table
45 export
46 crash: power failure
48 export
49 repair: consent to unproven data; repair by fill; harmful repair
51 restore: restored
52 new column
53 record
54 follow
55 harm: emptied file in seg_0000000001.jss
56 refetch
57 new table
58 get
59 backup: good backup
60 reconcile
61 harm: emptied file in varve-record.json
62 record
63 record
64 reconcile
65 crash: kill
66 outage
67 seal
69 record
71 record
72 refetch
73 record
74 refetch
75 repair
77 export
79 harm: zeroed sector in seg_0000000002.jss
80 export
81 new table
82 export
83 record
84 reconcile
85 record
86 harm: overwritten sector in varve-record.json
87 crash: kill
88 record
89 refetch
90 record
91 seal
92 reconcile
93 repair: repair by salvage; harmful repair
94 harm: unreadable sector in seg_0000000002.jss
95 reconcile
96 backup: failed backup
97 harm: missing file in seg_0000000001.jss
100 record
104 repair: repair by salvage; harmful repair
105 follow
106 reconcile
107 get
108 reconcile
109 refetch
110 reconcile
111 recover
112 backup: good backup
113 record
114 export
115 export
117 export
118 reconcile
119 seal
120 seal
121 restore: restored
122 harm: emptied file in seg_0000000000.jss
123 reconcile
124 outage
finish: repair by fill; harmless repair
