life archive
seed 7320218
operator repair
shows retention
0 restore
1 get
2 follow
3 reconcile
4 harm: shortened file in seg_0000000000.jss
5 reconcile
6 reconcile
7 seal
8 repair
9 record
10 export
13 record
14 record
16 harm: flipped bit in varve-record.json
17 record
18 record
19 seal
21 record
22 export
24 export
25 outage
26 outage
27 repair
28 reconcile
29 reconcile
31 seal
32 export
33 seal
34 backup: good backup
35 record
36 harm: emptied file in seg_0000000002.jss
37 new column
38 record
39 harm: unreadable sector in seg_0000000003.jss
40 seal
41 follow
42 record
43 harm: emptied file in seg_0000000001.jss
44 record
45 harm: flipped bit in seg_0000000000.jss
46 harm: flipped bit in varve-record.json
47 recover: repair by salvage; harmful repair
49 harm: zeroed sector in seg_0000000004.jss
50 export
51 record
52 export
53 restore: restored
54 reconcile
55 refetch
57 harm: zeroed sector in varve-record.json
58 follow
59 export
60 new table
61 record
62 repair
63 new table
64 backup: good backup
65 record
66 record
67 recover
68 record
69 backup: good backup
70 backup: good backup
71 export
72 follow
73 outage
74 seal
75 export
76 follow
77 record
78 new table
79 record
80 harm: unreadable sector in varve-record.json
81 record
82 record
83 repair: repair by salvage; harmful repair
84 export
85 harm: missing file in seg_0000000000.jss
86 record
87 compact
88 refetch
89 export
90 seal
91 record
92 new table
93 repair: consent to unproven data; repair by fill; harmful repair
94 compact
95 outage
96 seal
98 record
99 refetch
100 record
101 crash: kill
102 reconcile
103 outage
104 seal
105 export
106 export
107 record
108 record
109 compact
110 export
111 follow
112 restore: restored
113 record
114 outage
115 refetch
116 export
117 follow
118 record
119 follow
120 record
121 reconcile
122 seal
124 record
finish
