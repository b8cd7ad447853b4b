life archive
seed 45000033
operator verify
shows reconcile during damage
0 reconcile
2 backup: good backup
3 seal
5 harm
6 compact
7 refetch
8 seal
11 reconcile
12 export
13 record
14 reconcile
15 record
16 export
17 export
18 crash: kill
19 backup: good backup
20 get
21 reconcile
22 refetch
23 restore: restored
24 export
25 new column
27 seal
28 seal
29 record: kill
30 record
31 reconcile: unreadable sector in seg_0000000001.idx
32 backup: good backup
33 get
34 export
36 follow
37 seal
38 refetch
40 backup: good backup
41 follow
42 reconcile
43 refetch
44 follow
45 export
46 seal
47 record
48 backup: good backup
49 follow
50 record
51 backup: good backup
52 record
53 record
54 record
55 seal
56 compact
57 outage
58 record
59 refetch: kill
60 record
61 record
62 seal
63 refetch
64 export
65 refetch
66 record: kill
67 harm: flipped bit in seg_0000000005.jss
68 export
69 export
70 seal
71 restore: restored
72 follow
73 follow
74 seal
75 record
76 export
77 backup: good backup
78 backup: good backup
79 export
80 outage
81 export
83 seal
86 record
87 seal
88 record
89 reconcile
90 reconcile
91 seal
92 repair
93 export
94 harm: flipped bit in seg_0000000002.jss
95 backup: good backup
96 refetch
97 backup: good backup
98 record
99 follow
100 reconcile
101 follow
102 record
103 refetch
104 repair: salvage with a backup
105 reconcile
106 record
107 harm: zeroed sector in seg_0000000007.jss
109 export
110 export
111 record
112 record
113 record
114 new column
115 compact
116 compact
117 repair: salvage with a backup
118 reconcile
119 get
120 harm: overwritten sector in varve-compaction.json
121 outage
122 record
123 record
124 export
finish
