life archive
seed 22000166
operator repair
shows filled row
0 record
1 export
2 export
3 backup: good backup
4 follow
5 reconcile
6 export
7 reconcile
8 new table
9 export
10 record
11 refetch
12 record
13 record
14 record
15 export
16 reconcile
17 record
18 record
19 export
20 export
21 seal
22 record
23 backup: good backup
24 seal
25 reconcile
27 harm
28 record
30 backup: good backup
31 new column
32 seal
35 refetch
36 backup: good backup
37 follow
38 record
39 export
40 export
41 export
42 follow
43 record
44 compact
45 harm: missing file in varve-record.json
46 export
47 repair: repair by fill; harmless repair
49 outage
50 recover
51 reconcile
53 outage
54 refetch
55 get
56 record
57 outage
60 record
61 backup: good backup
62 recover
63 record
65 backup: good backup
66 follow
68 restore: restored
69 record
70 refetch
72 reconcile
73 export
74 export
75 follow
76 follow
77 harm: missing file in varve-record.json
78 follow
79 follow
80 record
81 reconcile
82 record
83 reconcile
84 repair
86 harm: zeroed sector in varve-gaps.jsonl
87 reconcile
88 seal
89 recover: repair by fill; harmless repair
90 crash: power failure
91 refetch
92 harm: missing file in seg_0000000003.jss
93 record
94 backup: failed backup
95 repair: repair by salvage; harmful repair
96 refetch
97 record
98 record
99 outage
101 seal
102 record
103 export
104 seal
105 record
107 backup: good backup
108 reconcile
109 seal
110 export
111 record
112 record
113 get
114 refetch
115 recover
116 outage
117 backup: good backup
118 record
119 follow
120 harm: unreadable sector in seg_0000000002.jss
121 outage
122 repair: repair by fill; harmless repair
124 new column
finish
