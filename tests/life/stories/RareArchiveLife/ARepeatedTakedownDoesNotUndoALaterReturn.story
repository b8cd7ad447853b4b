life archive
seed 176759578
operator repair
0 record
1 reconcile
2 repair
3 record
4 get
5 seal
6 outage
21 export
22 new column
23 restore
24 dataset
25 record
26 record
27 seal
28 recover
32 reconcile
33 backup: good backup
34 dataset
49 compact
50 reconcile
51 record
52 seal
53 record
54 repair
55 outage
56 repair
57 seal
58 record
59 record
60 record
61 dataset
62 outage
63 harm: zeroed sector in seg_0000000004.jss
64 record
65 new column
66 get
67 record
68 outage
69 seal
70 record
71 record
72 refetch
73 record
74 export
75 seal
76 reconcile
77 outage
78 export
79 follow
80 record
81 export
85 repair: repair by salvage; harmful repair
86 compact
87 dataset
91 export
92 record
93 dataset
94 export
95 export
96 refetch
97 seal
98 refetch
99 follow
100 record
101 seal
102 repair
103 record
104 crash: kill
105 follow
106 record
107 harm: zeroed sector in seg_0000000002.jss
108 backup: failed backup
109 harm: unreadable sector in seg_0000000005.jss
110 seal
111 repair: consent to unproven data; repair by fill; harmful repair
112 export
113 crash: power failure
114 dataset
115 outage
116 record
117 outage
118 record
119 seal
120 record
121 restore: restored
122 restore: restored
123 restore: restored
124 export
finish
