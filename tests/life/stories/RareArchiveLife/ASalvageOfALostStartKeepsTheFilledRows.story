life archive
seed 45000121
operator repair
shows filled row
0 backup: good backup
1 restore: restored
2 harm: unreadable sector in seg_0000000000.jss
3 seal
4 reconcile
5 export
6 compact
7 record
8 follow
9 repair: consent to unproven data; repair by fill; harmful repair
10 export
11 new column
12 restore: restored
13 record
14 export
15 follow
16 record
18 record
20 seal
21 export
22 harm: zeroed sector in varve-record.json
23 record
24 recover
25 follow
26 restore: restored
27 reconcile
28 record
29 seal
30 record
31 harm
32 record
33 reconcile
34 export
35 record
36 reconcile
37 export
38 follow
39 seal
40 new table
41 record
42 get: emptied file in seg_0000000001.idx
44 record
45 seal
46 record
47 record
49 seal
50 record
51 export: kill
52 outage
53 harm: emptied file in seg_0000000004.jss
54 follow
55 seal
56 harm: missing file in seg_0000000000.jss
57 repair
58 record
59 follow
60 compact
61 seal
62 record: unreadable sector in seg_0000000001.idx
63 crash: kill; shortened file in seg_0000000003.idx
64 record
65 reconcile
66 seal
67 record
68 seal
69 follow
70 backup: good backup
71 record
72 get
73 export
75 follow
76 record
77 export
78 outage
79 new table
80 crash: power failure
81 record: overwritten sector in seg_0000000006.idx
82 record
83 export
84 dataset: zeroed sector in seg_0000000004.idx
85 new table
86 follow
87 record
88 export
89 export
90 restore: restored
92 refetch
94 backup: good backup
95 harm: emptied file in seg_0000000001.jss
96 seal
97 repair: consent to unproven data; repair by fill; harmful repair
99 record
100 record
101 get: missing file in seg_0000000003.idx
102 export
103 repair
104 new table
105 reconcile
106 seal
107 recover
108 export
109 follow
110 export
111 harm: flipped bit in seg_0000000008.jss
112 get
113 seal
114 refetch
115 harm: zeroed sector in seg_0000000001.jss
116 reconcile
117 harm: shortened file in seg_0000000003.jss
118 record
119 record
120 backup: failed backup
121 refetch
122 record
123 export
124 record
finish: repair by salvage; harmful repair
