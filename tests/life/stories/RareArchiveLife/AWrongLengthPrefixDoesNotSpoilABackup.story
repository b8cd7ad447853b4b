life archive
seed 60000057
operator verify
shows filled row
0 crash: power failure
1 follow
2 seal
3 reconcile
4 export
5 harm: missing file in seg_0000000000.jss
6 export
7 export
8 compact
9 repair: given up
10 record
11 export
12 export
13 reconcile
14 record
15 outage
17 record
18 record
19 crash: kill
20 refetch
22 backup: good backup
23 outage
24 record
25 export
26 record
27 recover
28 export
29 export
30 record
31 harm: zeroed sector in varve-record.json
32 follow
33 record
34 seal
35 backup: good backup
36 repair
37 reconcile
39 record
40 compact
41 recover
42 harm: flipped bit in seg_0000000001.jss
43 get
44 seal
45 harm
46 backup: good backup
47 export
48 seal
49 follow
50 record
51 follow
52 get
53 reconcile
54 repair
55 outage
56 new column
57 export
58 harm: flipped bit in varve-compaction.json
59 record
60 harm: shortened file in varve-record.json
61 compact
62 restore: restored
63 compact
64 export
65 record: kill
66 repair: kill
67 backup: good backup
68 seal
69 restore: restored
70 record
71 seal
72 follow
73 outage
74 repair: kill
75 reconcile
76 export
77 record
78 export
79 record
80 crash: kill
81 new table
82 export
83 seal
84 new table
85 record
86 new table
87 record
88 new column
89 export
90 get
92 record: overwritten sector in seg_0000000001.idx
93 record
94 backup: good backup
96 export
97 record
99 recover
100 new table: kill
101 refetch
103 export
105 follow
106 harm: shortened file in seg_0000000003.jss
108 record
109 follow
110 repair: salvage with a backup
111 export
112 repair
114 backup: good backup
115 record
116 export
117 seal
118 seal
119 backup: good backup
120 record: emptied file in seg_0000000000.idx
121 refetch
122 new table
123 harm: missing file in seg_0000000001.jss
124 record
finish: salvage with a backup
