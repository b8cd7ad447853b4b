life archive
seed 72000038
operator repair
shows repair by fill
0 seal
1 backup: good backup
2 follow
3 seal
4 follow
5 export
6 recover
7 record
8 seal
12 follow
13 record
14 record
16 backup: good backup
17 outage
18 new table
19 record
20 record
21 export
22 record
23 reconcile
24 follow
25 get
26 follow
27 harm: zeroed sector in seg_0000000001.jss
28 refetch
29 reconcile
30 harm: emptied file in seg_0000000002.jss
31 outage
32 seal
33 backup: good backup
34 refetch
35 harm: missing file in seg_0000000000.jss
36 record
37 get
39 harm: emptied file in varve-record.json
40 new column
41 export
43 export
44 repair: consent to unproven data; repair by fill; harmful repair
45 export
46 follow
47 record
48 export
50 reconcile
52 export
53 refetch
55 harm
56 compact
57 record
59 reconcile
60 follow
61 seal
62 record
63 export
64 seal
66 export
67 export
68 record
69 record
70 new table
71 follow
74 record
75 compact
78 seal
79 record
80 refetch
81 record
82 follow
83 crash: power failure
84 export
85 follow
86 record
89 record
91 record
92 recover
93 reconcile
94 outage
95 recover
96 compact
97 record
98 follow
99 seal
100 record
101 harm: unreadable sector in seg_0000000003.jss
102 reconcile
103 export
104 export
105 reconcile
106 crash: power failure
107 backup: failed backup
108 backup: failed backup
109 seal
110 export
111 refetch
112 restore: restored
113 export
114 harm: unreadable sector in seg_0000000000.jss
115 record
116 outage
117 export
118 harm: overwritten sector in varve-record.json
119 export
120 outage
121 seal
122 backup: failed backup
123 new table
124 backup: failed backup
finish: repair by salvage; harmful repair
