life archive
seed 38029165
operator repair
0 follow
1 new table
2 harm: zeroed sector in varve-record.json
3 backup: good backup
4 export
5 seal
6 reconcile
7 record
8 dataset
9 seal
10 record
11 backup: good backup
12 reconcile
13 harm: missing file in seg_0000000000.jss
14 export
15 export
16 reconcile
17 backup: good backup
18 new column
19 export
20 record
21 export
22 restore: restored
23 export
24 export
25 seal: kill
26 seal
27 export
35 record
36 repair
37 export
38 dataset
39 reconcile
40 compact
41 follow: kill
42 record
43 record
44 follow
45 harm
46 export
47 harm
48 record
49 crash: power failure
50 new column
51 backup: good backup
52 outage
53 reconcile
54 new column
55 seal
56 record
57 compact
58 record
59 seal
60 record
61 crash: kill
62 refetch
63 harm: emptied file in seg_0000000002.jss
64 harm: unreadable sector in seg_0000000007.jss
65 seal
66 repair: consent to unproven data; repair by fill; harmful repair
67 backup: good backup
68 harm: emptied file in varve-record.json
69 record
70 record
71 seal
72 record
73 seal
74 follow
75 dataset
76 record
77 reconcile
78 record
79 seal
80 refetch
81 restore: restored
82 export: missing file in seg_0000000002.idx
83 export
84 record
85 harm: emptied file in seg_0000000007.jss
86 follow
87 outage
88 export
89 dataset
90 recover: consent to unproven data; repair by fill; harmful repair
91 record
92 seal
93 export
94 seal
95 dataset
96 seal
97 record
112 record
113 repair
114 follow
finish
