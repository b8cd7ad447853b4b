life archive
seed 73001150
operator repair
shows consent to unproven data
0 seal
2 crash: power failure
3 outage
4 refetch
5 record
6 get
10 backup: good backup
11 export
12 record
14 new table
15 record
16 backup: good backup
17 compact
18 compact
19 new table
20 seal
21 recover
22 follow
23 export
24 seal
25 export
27 follow
30 seal
31 seal
32 outage
33 get
34 harm
35 seal
36 record
37 follow
38 reconcile
40 record
41 reconcile
42 get
43 export
45 crash: kill
46 new table
47 export
48 seal
49 export
50 follow
51 new column
52 restore: restored
53 export
55 harm: overwritten sector in seg_0000000000.jss
56 reconcile
59 recover: repair by fill; harmless repair
60 record
61 seal
62 export
64 new table
65 new column
68 record
70 seal
72 record
74 refetch
77 harm: emptied file in seg_0000000003.jss
78 export
79 harm: missing file in seg_0000000001.jss
80 harm: shortened file in varve-record.json
81 harm: overwritten sector in varve-retention.json
82 export
83 backup: failed backup
84 compact
85 backup: good backup
86 harm: emptied file in seg_0000000002.jss
87 record
88 follow
89 follow
90 export
91 outage
92 record
93 harm: overwritten sector in varve-compaction.json
94 repair: consent to unproven data; repair by fill; harmful repair
95 export
97 export
98 get
99 crash: power failure
100 follow
101 record
102 record
103 seal
104 harm: shortened file in seg_0000000003.jss
106 seal
107 backup: failed backup
108 record
109 reconcile
110 follow
111 harm: unreadable sector in varve-compaction.json
112 record
113 recover: repair by fill; harmful repair
116 seal
117 harm: unreadable sector in seg_0000000004.jss
118 crash: power failure
119 harm: flipped bit in varve-compaction.json
120 compact
121 follow
122 record
123 crash: kill
124 export
finish: repair by fill; harmful repair
