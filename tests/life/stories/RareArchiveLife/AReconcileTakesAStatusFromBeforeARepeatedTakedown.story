life archive
seed 72003214
operator repair
shows retention
0 record
1 record
2 refetch
3 reconcile
4 seal
5 record
6 backup: good backup
7 seal
8 outage
9 reconcile
10 harm
11 record
12 reconcile
14 new table
15 compact
16 seal
17 record
18 record
19 export
20 record
21 export
22 crash: kill
23 seal
24 record
25 compact
26 refetch
27 record
28 record
29 reconcile
30 record
31 export
32 record
33 record
34 outage
36 harm: flipped bit in seg_0000000004.jss
37 recover: repair by salvage; harmful repair
38 outage
39 follow
40 export
41 record
43 record
44 record
45 record
47 refetch
48 export
49 record
50 harm: missing file in seg_0000000001.jss
51 record
52 record
53 seal
54 compact
55 outage
56 harm: emptied file in varve-compaction.json
57 record
58 outage
59 harm: missing file in seg_0000000002.jss
60 export
61 get
62 record
63 refetch
64 record
65 export
66 export
67 record
68 compact
69 outage
70 repair: consent to unproven data; repair by fill; harmful repair
71 record
72 seal
73 export
74 get
75 export
76 record
77 crash: power failure
79 harm: emptied file in seg_0000000005.jss
80 export
81 refetch
82 refetch
83 repair: repair by salvage; harmful repair
84 restore: restored
85 backup: good backup
86 export
87 backup: good backup
88 outage
90 crash: kill
91 record
93 record
94 export
95 compact
96 seal
98 backup: good backup
100 export
101 record
102 seal
103 follow
104 export
105 seal
108 new column
109 new table
110 follow
111 backup: good backup
112 export
113 recover
114 harm: flipped bit in seg_0000000004.jss
115 refetch
116 recover
117 backup: good backup
118 record
120 refetch
123 follow
124 harm: unreadable sector in varve-retention.json
finish: repair by fill; harmless repair
