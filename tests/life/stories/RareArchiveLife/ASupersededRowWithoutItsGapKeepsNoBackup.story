life archive
seed 44000176
operator repair
shows spared last copy
0 recover
1 record
2 record
3 harm: overwritten sector in varve-record.json
4 repair
5 backup: good backup
6 record
8 dataset
9 harm: missing file in varve-record.json
10 outage
11 dataset
12 record
13 refetch
14 export
15 harm
16 backup: good backup
17 follow
18 backup: good backup
19 refetch
20 export
21 new table
22 seal
23 harm
24 dataset
25 export
26 export
27 export
28 outage
29 record
30 outage
31 repair
32 record
33 record
34 new column
35 new table
37 compact
38 follow
39 export
40 refetch
41 outage
42 harm: shortened file in seg_0000000000.jss
43 dataset
44 export
45 record
46 record
47 export
48 refetch
49 repair: repair by salvage; harmful repair
50 record
51 record
52 reconcile
53 refetch
54 record
55 outage
56 backup: good backup
57 dataset
58 follow
59 harm: missing file in varve-gaps.jsonl
60 record
61 backup: good backup
62 export
63 compact
64 crash: power failure
65 crash: kill
66 get
67 recover
68 export
69 compact
70 record
72 reconcile
73 dataset
74 record
75 harm: emptied file in seg_0000000002.jss
76 backup: failed backup
77 record
78 dataset
79 outage
80 recover: consent to unproven data; repair by fill; harmful repair
81 record
82 compact
83 refetch
84 record
85 export
86 export
87 outage
88 follow
90 record
91 crash: kill
92 harm: zeroed sector in varve-retention.json
93 record
94 backup: good backup
95 harm: unreadable sector in seg_0000000004.jss
96 repair: consent to unproven data; repair by fill; harmful repair
97 recover
98 record
99 record
100 dataset
101 record
102 new table
103 record
104 reconcile
105 export
106 crash: kill
107 new column
108 record
109 harm
110 backup: good backup
111 refetch
112 new table
113 seal
114 backup: good backup
115 outage
116 harm: flipped bit in seg_0000000005.jss
117 backup: good backup
118 export
119 record
120 harm: missing file in varve-retention.json
121 harm: zeroed sector in seg_0000000002.jss
122 follow
123 record
124 refetch
finish: repair by fill; harmless repair
