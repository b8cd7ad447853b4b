life archive
seed 94
operator repair
0 seal
1 refetch
2 backup: good backup
3 outage
4 seal
5 restore: restored
6 export
7 seal
8 harm: flipped bit in seg_0000000000.jss
9 record
10 new table
11 outage
12 compact
13 reconcile
14 export
15 harm
16 export
17 export
18 seal
19 refetch
20 seal
21 record
22 repair: repair by salvage; harmless repair
23 backup: good backup
24 compact
25 seal
26 export
27 reconcile
28 export
29 reconcile
30 export
31 export
32 record
33 reconcile
34 repair
35 export
36 dataset
37 backup: good backup
38 export
39 reconcile
40 export
41 export
42 seal
43 record
44 reconcile
45 seal
46 record
47 seal
48 get
49 backup: good backup
50 dataset
51 repair
52 harm
53 follow
54 refetch
55 record
56 compact
57 outage
58 record
59 seal
60 export
61 repair
62 backup: good backup
63 record
64 refetch
65 harm: missing file in seg_0000000000.jss
66 backup: good backup
67 record
68 reconcile
69 record
70 export
71 reconcile
72 export
73 backup: good backup
74 record
75 follow
76 record
77 export
78 refetch
79 restore: restored
80 repair
81 follow
82 recover
83 record
84 record
85 new column
86 repair
87 record
88 export
89 reconcile
90 reconcile
91 backup: good backup
92 record
93 export
94 record
95 follow
96 repair
97 repair
98 record
99 recover
100 backup: good backup
101 seal
102 record
103 get
104 record
105 record
106 repair
107 export
108 harm: missing file in seg_0000000007.jss
109 export
110 dataset
111 outage
112 crash: power failure
113 dataset
114 backup: good backup
115 harm: missing file in seg_0000000006.jss
116 record
117 repair: consent to unproven data; repair by fill; harmful repair
118 seal
119 export
120 seal
121 export
122 reconcile
finish
