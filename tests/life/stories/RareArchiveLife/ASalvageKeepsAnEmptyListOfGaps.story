life archive
seed 22000168
operator repair
shows repair by salvage
0 seal
1 dataset
2 record
3 reconcile
4 harm: overwritten sector in seg_0000000001.jss
5 export
6 outage
7 repair: repair by salvage; harmful repair
8 backup: good backup
9 refetch
10 refetch
11 harm
12 export
13 refetch
15 seal
16 seal
17 dataset
18 follow
19 seal
20 export
21 harm: overwritten sector in seg_0000000001.jss
22 export
23 seal
24 record
25 export
26 compact
27 dataset
28 export
29 export
30 repair: repair by salvage; harmful repair
31 export
32 export
33 export
34 export
35 record
36 seal
37 record
38 backup: good backup
39 export
40 export
41 record
42 follow
43 backup: good backup
44 seal
45 harm: zeroed sector in seg_0000000002.jss
46 export
47 outage
48 reconcile
49 repair: repair by fill; harmless repair
50 export
51 reconcile
52 seal
53 export
55 reconcile
57 recover
58 new column
59 seal
60 export
61 refetch
62 export
63 seal
66 restore: restored
67 crash: kill
69 get
70 export
71 new table
72 refetch
73 reconcile
74 record
75 reconcile
76 reconcile
77 restore: restored
78 record
79 record
80 export
81 harm: missing file in seg_0000000001.jss
82 export
83 record
84 crash: kill
85 record
86 harm: missing file in seg_0000000000.jss
87 backup: good backup
88 record
89 seal
90 harm
91 record
92 crash: power failure
93 harm: emptied file in seg_0000000003.jss
94 record
95 new column
96 seal
97 seal
98 record
99 refetch
100 record
101 export
102 seal
103 seal
104 seal
105 export
106 record
107 repair: repair by salvage; harmful repair
109 harm: shortened file in seg_0000000007.jss
110 refetch
111 repair: repair by fill; harmless repair
112 outage
113 record
114 reconcile
115 reconcile
116 seal
117 record
118 refetch
119 restore: restored
120 record
121 reconcile
122 seal
123 seal
finish
