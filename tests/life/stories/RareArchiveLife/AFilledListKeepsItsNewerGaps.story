life archive
seed 910033
operator repair
shows damage to the list of gaps
0 outage
1 export
2 dataset
3 seal
4 refetch
5 refetch
6 follow
7 harm: overwritten sector in seg_0000000000.jss
8 export
9 reconcile
10 harm: zeroed sector in varve-record.json
11 record
12 seal
13 backup: failed backup
14 record
15 export
16 record
17 harm: flipped bit in seg_0000000001.jss
18 record
19 record
20 seal
21 refetch
22 seal
23 export
24 new table
25 compact
26 recover: repair by salvage; harmful repair
27 recover
28 export
30 follow
31 backup: good backup
32 new column
33 harm: missing file in varve-gaps.jsonl
34 record
35 export
36 repair: repair by fill; harmful repair; kill
39 follow
40 recover
41 export
42 record
43 follow
44 refetch
46 reconcile
47 harm: shortened file in varve-gaps.jsonl
48 follow
49 outage
50 export
51 harm: overwritten sector in varve-retention.json
52 record
53 export
54 new column
55 follow
56 record
57 record
58 record
59 outage
60 record
61 follow
62 seal
63 repair: repair by fill; harmful repair
64 backup: good backup
65 export
66 recover: missing file in seg_0000000001.idx
67 export
68 record
69 get
70 harm: emptied file in seg_0000000002.jss
71 record
72 record
73 export
74 outage
75 backup: failed backup
76 harm: emptied file in seg_0000000001.jss
77 export
78 refetch
79 export
80 compact
81 record
82 harm: flipped bit in varve-retention.json
83 seal
84 export
85 repair: repair by fill; harmless repair
86 harm: unreadable sector in seg_0000000004.jss
87 record
88 harm: zeroed sector in varve-retention.json
89 seal
90 repair: consent to unproven data; repair by fill; harmful repair
91 new column
92 refetch
93 export
94 export
95 seal
96 record
97 seal
99 record
101 export
102 restore: restored
103 record
104 export
105 repair
106 seal
107 refetch
108 new column
109 record
110 follow
111 reconcile
112 outage
113 record
114 export
115 new column
116 follow
117 export
118 repair
120 record
121 record
122 record
123 export
124 harm: shortened file in seg_0000000002.jss
finish: repair by salvage; harmful repair
