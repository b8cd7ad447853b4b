life archive
seed 750300224
operator repair
shows guarded reconcile
0 record
1 repair
2 record
3 get
4 get
5 reconcile
6 reconcile
7 outage
8 seal
9 repair
10 new column
11 export
12 backup: good backup
13 record
14 reconcile
15 repair
16 compact
17 record
18 compact
19 refetch
20 export
21 seal
22 export
23 export
24 record
25 seal
26 seal
27 export
28 refetch
29 restore: restored
30 record
31 new column
32 dataset
33 reconcile
34 export
35 harm
36 compact
37 backup: good backup
38 record
39 follow
40 backup: good backup
41 record
42 recover
43 backup: good backup
44 record
45 record
46 record
47 get
48 outage
49 record
50 harm: missing file in varve-compaction.json
51 new table
52 restore: restored
53 seal
54 follow
55 export
56 seal
57 record
58 repair
59 repair
60 export
61 outage
62 recover
63 follow
64 harm
65 reconcile
66 record
67 record
68 record
69 seal
70 dataset
71 record
72 record
73 restore: restored
74 outage
75 harm: missing file in seg_0000000001.jss
76 record
77 record
78 backup: good backup
79 export
80 export
81 record
82 export
83 repair
84 record
85 harm: emptied file in varve-compaction.json
86 backup: good backup
87 export
88 record
89 backup: good backup
90 export
91 export
92 harm: unreadable sector in seg_0000000003.jss
93 compact
94 export
95 get
96 record
97 outage
155 harm: flipped bit in seg_0000000004.jss
99 repair: repair by salvage; harmful repair
100 recover
finish
