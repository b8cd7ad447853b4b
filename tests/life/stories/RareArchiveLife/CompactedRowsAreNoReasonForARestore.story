life archive
seed 22000123
operator repair
shows repair by fill
1 harm: emptied file in varve-record.json
2 harm: overwritten sector in seg_0000000000.jss
3 record
4 seal
5 refetch
6 follow
7 repair: repair by salvage; harmful repair
10 compact
11 record
12 refetch
13 seal
14 seal
15 record
16 recover
17 export
18 new column
20 reconcile
21 new column
22 backup: good backup
23 repair: zeroed sector in seg_0000000001.idx
24 backup: good backup
25 follow
26 record
27 record
30 outage
32 repair: shortened file in seg_0000000001.idx
33 record
34 backup: good backup
35 restore: restored
37 seal
39 reconcile
40 outage
42 export
43 backup: good backup
44 compact
46 harm
48 export
49 seal
50 restore: restored; kill
51 export
52 export
53 reconcile
54 record
55 seal
56 harm
57 record
58 export
59 outage
60 export
61 get
62 get
63 harm
64 get
65 seal
67 follow
68 record
69 seal
70 record
71 harm: shortened file in varve-gaps.jsonl
72 compact
73 record
74 reconcile
75 follow
76 seal
77 backup: good backup
78 compact
79 harm: kill
80 repair: repair by fill; harmful repair
81 seal
82 backup: good backup
83 record
84 seal
85 compact
86 compact
87 reconcile
88 harm: emptied file in seg_0000000007.jss
89 export
90 backup: failed backup
91 repair: consent to unproven data; repair by fill; harmful repair
92 compact
93 record
94 harm
95 seal
96 harm: zeroed sector in varve-record.json
97 record
98 record
99 record
100 record
101 record
102 repair
103 harm: unreadable sector in seg_000000000a.jss
104 repair: repair by salvage; harmful repair
105 reconcile
106 restore: restored
107 seal
108 restore: restored
109 record
110 seal
111 follow
112 seal
113 harm: emptied file in seg_0000000005.jss
114 seal
115 record
116 seal
117 seal
118 harm: unreadable sector in seg_0000000002.jss
119 export
120 reconcile
121 repair: repair by salvage; harmful repair
122 export
123 export
124 restore: restored
finish
