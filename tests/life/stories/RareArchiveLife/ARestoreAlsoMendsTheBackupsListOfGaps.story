life archive
seed 45000182
operator repair
shows repair by restore
0 harm: flipped bit in seg_0000000000.jss
1 record
2 reconcile
3 follow
4 seal
5 record
7 harm
8 reconcile
9 crash: power failure
10 export
11 record
12 outage
14 record
15 recover
16 record
17 backup: good backup
18 seal
19 harm: overwritten sector in varve-gaps.jsonl
20 repair: repair by fill; harmless repair
21 harm: shortened file in seg_0000000000.jss
22 restore: restored
23 record
24 export
26 backup: good backup
27 follow
28 restore: restored
29 export
30 follow
32 record
33 record
34 outage
35 refetch
36 new table
37 follow
38 follow
39 reconcile
40 backup: good backup
41 reconcile
42 restore: restored
43 follow
44 record
45 crash: kill
46 export
47 reconcile
48 export
50 seal
51 new column
52 harm: zeroed sector in seg_0000000000.jss
53 export
54 repair: repair by salvage; harmless repair
55 backup: good backup
56 record
57 get
58 harm: overwritten sector in seg_0000000001.jss
59 repair: repair by fill; harmless repair
60 reconcile
63 seal
64 seal
65 backup: good backup
66 backup: good backup
67 seal
68 restore: restored
69 record
70 harm: overwritten sector in varve-gaps.jsonl
71 export
72 harm: shortened file in seg_0000000001.jss
73 restore: restored
74 export
75 compact
76 harm: flipped bit in varve-gaps.jsonl
77 record
78 backup: good backup
79 seal
80 seal
81 crash: kill
82 harm: unreadable sector in seg_0000000002.jss
83 record
84 record
85 backup: failed backup
86 record
87 new column
88 outage
89 record
90 harm: missing file in seg_0000000001.jss
91 compact
92 restore: restored
93 seal
94 harm
96 harm: overwritten sector in seg_0000000001.jss
97 harm: flipped bit in varve-gaps.jsonl
98 repair: repair by salvage; harmful repair
99 seal
101 record
102 seal
103 record
104 seal
105 new table
106 record
107 harm: overwritten sector in seg_0000000006.jss
108 reconcile
109 record
110 backup: failed backup
111 record
112 repair: repair by salvage; harmful repair
114 backup: good backup
115 reconcile
116 harm: flipped bit in seg_0000000003.jss
117 compact
118 reconcile
119 repair: repair by restore; harmful repair
120 outage
121 seal
123 seal
124 reconcile
finish
