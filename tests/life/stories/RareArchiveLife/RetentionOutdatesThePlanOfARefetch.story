life archive
seed 13000166
operator repair
shows retention
0 reconcile
1 record
2 record
3 export
5 seal
6 record
7 export
8 new table
10 record
12 record
13 outage
14 outage
15 backup: good backup
16 reconcile
17 backup: good backup
18 record
19 record
20 backup: good backup
21 reconcile
22 record
24 refetch
25 harm: unreadable sector in varve-record.json
26 export
27 backup: failed backup
28 record
29 export
30 outage
31 compact
32 reconcile
33 record
34 seal
35 seal
36 restore: restored
38 seal
39 seal
40 recover
41 export
42 backup: good backup
44 export
45 export
46 seal
47 harm: zeroed sector in varve-gaps.jsonl
48 record
49 record
50 reconcile
51 record
52 compact
53 record
54 export
55 record
56 seal
57 repair: repair by fill; harmless repair
59 export
60 record
61 record
62 export
63 record
64 reconcile
66 export
68 export
69 record
70 backup: good backup
71 new table
72 seal
73 outage
74 harm: missing file in seg_0000000004.jss
75 export
76 follow
77 record
78 export
79 seal
80 export
81 seal
82 record
83 compact
85 record
86 recover: repair by salvage; harmful repair
90 recover
91 record
92 backup: good backup
93 record
94 record
96 record
97 reconcile
98 export
99 reconcile
100 seal
101 harm: zeroed sector in seg_0000000003.jss
102 export
103 harm: overwritten sector in varve-record.json
104 record
105 backup: good backup
106 compact
107 reconcile
108 export
109 harm: missing file in seg_0000000009.jss
110 export
111 record
112 record
113 outage
114 harm: emptied file in seg_0000000007.jss
115 export
116 repair: repair by fill; harmless repair
117 get
118 export
119 harm: shortened file in varve-retention.json
120 seal
121 export
122 record
123 repair: repair by fill; harmless repair
finish
