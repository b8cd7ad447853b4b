life archive
seed 24000127
operator repair
shows shortened file
0 export
1 export
2 outage
4 record
5 crash: power failure
6 record
7 restore
8 seal
9 restore
10 follow
11 reconcile
12 record
13 record
14 export
15 new table
16 record
17 backup: good backup
19 export
20 reconcile: kill
21 record
22 seal
23 backup: good backup
24 new column
25 outage
26 repair
27 reconcile
28 crash: kill
29 seal
31 refetch
32 backup: good backup
33 seal
34 recover
35 export
36 backup: good backup
37 record
38 harm: overwritten sector in seg_0000000002.jss
39 record
40 repair: repair by salvage; harmful repair
41 new column
42 harm: unreadable sector in varve-record.json
43 record
44 record
45 restore: restored
46 export
47 reconcile
48 reconcile
49 harm: missing file in seg_0000000001.jss
50 seal: kill
51 follow
52 seal
53 record
54 new table
55 seal
57 record
58 backup: failed backup
59 seal
60 get
61 export
62 seal
63 crash: power failure
64 record
65 backup: failed backup
66 export
68 record
69 export
70 export
71 harm: shortened file in seg_0000000004.jss
72 get
73 follow
74 refetch
75 crash: kill
76 backup: failed backup
77 repair: repair by salvage; harmful repair
78 record
79 export
80 reconcile
81 harm: emptied file in varve-gaps.jsonl
82 record
83 reconcile
84 export
85 export
86 compact
87 backup: failed backup
88 harm: zeroed sector in seg_0000000000.jss
89 follow
90 restore: restored
91 recover
92 harm: overwritten sector in varve-retention.json
93 export
94 export
95 repair: repair by fill; harmless repair
97 seal
98 record
99 seal
100 record
101 follow
102 export
103 seal
104 crash: power failure
105 recover
106 repair
107 seal
108 seal
109 record
110 export
111 harm: shortened file in seg_0000000003.jss
112 record: kill
113 harm
114 outage
115 record
116 repair: repair by salvage; harmful repair
117 harm: shortened file in seg_0000000005.jss
118 repair: repair by salvage; harmful repair
119 outage
120 reconcile
121 compact
122 refetch
123 record
124 outage
finish
