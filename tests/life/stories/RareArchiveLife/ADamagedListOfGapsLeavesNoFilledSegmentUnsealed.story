life archive
seed 73000108
operator repair
shows repair by fill
0 follow
1 crash: kill
2 crash: power failure
3 crash: power failure
4 refetch
5 refetch
7 reconcile
8 record
9 record
10 compact
11 record
13 record
14 harm: overwritten sector in seg_0000000000.jss
15 record
16 record
17 repair: repair by salvage; harmful repair
18 outage
19 record
20 backup: good backup
21 record
22 follow
23 refetch
24 follow
25 harm: emptied file in seg_0000000000.jss
26 reconcile
27 export
28 record
29 record
30 follow
31 backup: failed backup
32 harm: flipped bit in varve-gaps.jsonl
33 refetch
34 record
35 harm
36 record
37 harm: missing file in varve-record.json
38 harm: overwritten sector in varve-compaction.json
39 compact
40 record
41 repair: consent to unproven data; repair by fill; harmful repair
42 record
45 reconcile
48 export
49 export
51 harm: flipped bit in seg_0000000001.jss
52 reconcile
53 record
54 seal
55 record
56 export
57 outage
58 record
59 export
61 harm: flipped bit in seg_0000000000.jss
62 record
63 new table
64 export
65 follow
66 follow
67 record
68 record
69 get
70 record
71 crash: power failure
72 seal
73 record
74 harm: shortened file in varve-compaction.json
75 new table
76 export
77 harm
78 refetch
79 record
80 seal
81 seal
82 export
83 export
86 seal
87 repair: repair by salvage; harmful repair
88 record
89 record
90 export
91 record
92 record
94 record
95 export
96 record
97 record
98 record
99 export
100 seal
101 harm: overwritten sector in seg_0000000001.jss
102 backup: failed backup
103 export
104 compact
106 restore: restored
107 new table
108 record
109 reconcile
110 record
111 harm
112 record
114 backup: good backup
115 export
116 reconcile
117 backup: good backup
118 record
119 export
120 backup: good backup
121 record
122 seal
123 backup: good backup
124 reconcile
finish
