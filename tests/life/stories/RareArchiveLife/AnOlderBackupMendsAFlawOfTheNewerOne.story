life archive
seed 46000189
operator repair
shows repair by fill
1 recover
2 record
3 harm: emptied file in varve-record.json
4 backup: good backup
5 backup: good backup
7 restore: restored
8 recover
9 export
11 record
12 export
13 harm: flipped bit in seg_0000000000.jss
14 new table
15 export
16 record
17 record
18 follow
19 backup: good backup
20 seal
21 reconcile
22 get
23 repair
24 record
25 seal
27 new table
28 record
29 record: kill
30 outage
32 refetch
33 harm: flipped bit in seg_0000000002.jss
34 record
35 record
36 refetch
37 export
38 harm
39 record
40 refetch
41 harm: missing file in varve-gaps.jsonl
42 harm: overwritten sector in seg_0000000000.jss; kill
43 seal
44 seal
45 export
46 refetch
47 export
48 export
49 export
50 export: kill
51 repair: repair by fill; harmless repair
52 outage
53 export
54 export
55 export
56 outage
57 record
58 export
59 harm: overwritten sector in varve-gaps.jsonl
60 new table
61 seal
62 refetch
63 export
64 export
66 crash: power failure
67 refetch
68 export
69 recover
70 record
72 harm: flipped bit in varve-gaps.jsonl
73 export
74 follow
75 restore: restored
76 harm: flipped bit in seg_0000000000.jss
77 new table
78 repair: repair by fill; harmless repair
79 refetch
80 seal
81 record
82 backup: good backup
83 seal
84 outage
85 harm: flipped bit in seg_0000000000.jss
86 compact
87 outage
88 new table
89 get
90 record
91 export
92 record
93 export
94 record
95 record
96 record
97 record
98 outage
99 follow
100 outage
101 export
102 crash: kill
103 new column
104 record
105 get
106 record
107 backup: good backup
108 backup: good backup
109 record
111 record
112 seal
113 refetch
114 repair: repair by fill; harmless repair
115 seal
116 new column
117 follow
119 seal
120 refetch
121 outage
122 record
123 harm: unreadable sector in varve-record.json
124 new column
finish: repair by salvage; harmful repair
