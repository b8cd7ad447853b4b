life archive
seed 70000171
operator repair
shows damage to the list of gaps
0 record
1 get
2 refetch
3 export
4 backup: good backup
5 record
6 follow
9 reconcile
10 export
11 seal
13 export
14 export
15 record
16 record
17 refetch
18 compact
19 seal
20 export
21 repair
22 reconcile
23 repair
24 harm
25 compact
26 export
27 new column
28 export
29 harm
30 repair
31 follow
33 seal
34 outage
36 seal
39 record
40 seal
41 harm: unreadable sector in seg_0000000002.jss
42 backup: failed backup
43 restore: restored
44 refetch
45 recover
46 seal
47 seal
49 outage
50 compact
51 reconcile
52 record
53 export
54 record
55 seal
56 record
57 export
58 record
59 export
60 recover
61 record
62 crash: power failure
63 record
65 get
66 export
67 new table
68 export
69 record
70 record
71 outage
72 get
73 export
74 record
75 record
76 compact
77 backup: good backup; overwritten sector in seg_0000000002.idx
78 export
79 outage
80 new table
81 backup: good backup
82 crash: kill
83 record
84 seal
85 seal
86 outage
87 record
88 outage
89 get
90 harm: shortened file in seg_0000000002.jss
91 follow
92 compact
93 record
94 export
95 export
96 record
97 export
98 seal
99 backup: failed backup
100 record
101 recover: repair by fill; harmless repair
102 follow
103 record
104 restore: restored
105 refetch
106 backup: good backup
107 record
108 export
109 recover
110 outage
111 seal
112 compact
113 export
114 export
115 harm: overwritten sector in seg_0000000002.jss
116 seal
117 compact
118 record
119 harm: overwritten sector in varve-gaps.jsonl
120 recover: consent to unproven data; repair by fill; harmful repair
121 record
123 refetch
124 get
finish
