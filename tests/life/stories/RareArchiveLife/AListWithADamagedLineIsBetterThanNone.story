life archive
seed 41000122
operator repair
shows list of gaps regained
0 refetch
2 harm: missing file in varve-record.json
3 record
5 refetch
6 outage
7 compact
8 record
9 outage
10 record
11 follow
12 harm
13 seal
14 recover
15 record
16 follow
17 outage
18 record
20 reconcile
21 record
22 export
23 crash: kill
24 backup: good backup
26 record
27 record
28 harm: missing file in seg_0000000002.jss
29 refetch
30 harm: unreadable sector in varve-gaps.jsonl
31 repair: repair by salvage; harmful repair
32 get
33 backup: good backup
34 record
35 seal
36 reconcile
37 harm: overwritten sector in seg_0000000000.jss
38 outage
39 backup: good backup
40 record
41 refetch
42 follow
43 record
44 reconcile
45 export
46 follow
47 follow
48 export
49 harm: overwritten sector in varve-gaps.jsonl
50 restore: restored
51 seal
52 export
53 reconcile
54 crash: power failure
55 record
56 record
57 record
58 get
59 seal
61 seal
62 backup: good backup
63 harm: missing file in varve-gaps.jsonl
65 recover: repair by fill; harmless repair; list of gaps regained
66 new table
68 get
69 follow
70 restore: restored
72 record
73 follow
74 refetch
76 compact
77 export
78 export
79 record
80 record
82 backup: good backup
83 export
85 follow
86 seal
87 record
88 record
89 record
90 export
91 record
92 record
93 record
94 new table
95 record
97 backup: good backup
98 follow
99 harm: shortened file in seg_0000000000.jss
100 backup: failed backup
101 refetch
102 get
103 record
104 get
105 export
106 outage
107 export
108 follow
109 crash: power failure
110 seal
111 record
112 follow
113 repair: repair by salvage; harmful repair
115 record
116 export
117 record
118 export
119 export
120 seal
121 harm: zeroed sector in seg_0000000001.jss
122 seal
123 repair: repair by fill; harmless repair
124 backup: good backup
finish
