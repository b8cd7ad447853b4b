life archive
seed 21000088
operator repair
shows follow starts again
0 harm
2 export
3 export
4 outage
5 export
6 record
7 compact
8 compact
9 outage
10 record
11 export
12 record
13 record
14 restore
15 record
16 record
17 compact
18 follow
19 harm: zeroed sector in seg_0000000000.jss
20 seal
21 dataset
22 export
23 harm: flipped bit in seg_0000000001.jss
24 record
25 harm
26 new column
27 recover: repair by salvage; harmful repair
28 new column
29 record
30 record
31 record
32 reconcile
33 harm: emptied file in varve-gaps.jsonl
34 harm: unreadable sector in varve-record.json
35 harm: flipped bit in seg_0000000001.jss
36 repair: repair by salvage; harmful repair
37 record
38 dataset
39 follow
40 refetch
41 reconcile
42 seal
43 outage
44 dataset
45 backup: good backup
46 backup: good backup
47 export
48 record
49 refetch
51 record
52 follow
53 restore: restored
54 record
55 compact
56 seal
57 seal
58 new table
59 export
60 follow
61 record
62 crash: power failure
63 outage
64 reconcile
65 get
66 record
67 follow
68 backup: good backup
69 seal
70 record
72 export
73 refetch
74 seal
76 backup: good backup
77 record
78 compact
79 reconcile
80 crash: kill
81 refetch
82 new column
83 export
85 harm: shortened file in seg_0000000001.jss
86 repair: consent to unproven data; repair by fill; harmful repair
88 compact
89 export
90 new column
91 export
92 reconcile
93 crash: kill
94 crash: kill
96 backup: good backup
98 record
99 seal
100 record
101 reconcile
102 record
103 record
104 export
105 record
107 refetch
108 dataset
110 harm: zeroed sector in varve-record.json
111 record
112 export
113 repair
114 reconcile
115 harm: flipped bit in seg_0000000002.jss
116 new column
117 harm: emptied file in seg_0000000001.jss
118 backup: failed backup
119 backup: failed backup
120 outage
121 record
122 follow
123 record
124 record
finish: repair by fill; harmless repair
