life archive
seed 41000475
operator verify
shows salvage
0 export
1 new table
2 record
3 refetch
4 compact
5 record: kill
6 export
7 follow
8 export
9 dataset
10 new column
11 get
12 export
13 record
16 seal
18 record
19 harm
20 recover
21 export
23 record
24 record
25 seal
26 record
27 follow
28 record
29 export
30 get
31 record
32 follow
33 record
34 reconcile
35 reconcile
36 get
37 record
38 record
39 record: zeroed sector in seg_0000000000.idx
40 refetch
41 harm
42 harm: zeroed sector in seg_0000000001.jss
43 export
44 crash: kill
45 harm: missing file in seg_0000000000.jss
46 seal
47 refetch
48 repair: salvage
50 record
51 record
52 get
53 reconcile: kill
54 recover
55 record
56 refetch
57 backup: good backup
58 export
60 record
61 harm: overwritten sector in seg_0000000002.jss
62 outage
63 export
64 seal
65 harm: emptied file in seg_0000000003.jss
66 export
67 get
68 follow
69 backup: failed backup
70 recover: salvage
71 record
72 seal
73 new table
74 harm: overwritten sector in seg_0000000004.jss
75 repair: salvage
76 record
77 record
78 harm: unreadable sector in varve-gaps.jsonl
79 backup: failed backup
80 harm: emptied file in seg_0000000006.jss
81 recover: salvage with a backup
82 follow
83 record: zeroed sector in seg_0000000002.idx
85 record
86 export
87 record
88 follow
89 record
90 export
91 new table
92 follow
93 seal
94 record
95 refetch
96 outage
97 refetch
98 record
99 backup: good backup
100 record
101 follow
102 record
103 reconcile
105 seal
107 record
108 seal
109 record
110 get
111 new column
112 export
113 repair: overwritten sector in seg_0000000004.idx
114 seal
115 record
116 compact
117 record
119 record: emptied file in seg_0000000009.idx
120 export
121 export
122 record
123 new table
124 get
finish
