life archive
seed 13000089
operator verify
shows guarded reconcile
0 refetch
1 backup: good backup
2 export
3 export
4 crash: kill
5 record
6 record
7 export
9 record
10 outage
11 record
12 record
13 export
14 record
15 record
16 record
17 seal
18 recover
19 follow
20 record
21 seal
22 reconcile
23 follow
24 harm: missing file in seg_0000000001.jss
25 compact
26 follow
27 seal
28 seal
29 record
30 repair
31 record
32 record
33 dataset
34 compact
35 seal
36 export
37 follow
38 reconcile
39 reconcile
40 record
41 seal: unreadable sector in seg_0000000001.idx
42 seal
43 export
44 record
45 reconcile
46 new column
47 harm
48 harm: zeroed sector in varve-gaps.jsonl
49 seal
50 record
51 seal
52 outage
53 refetch
55 harm
57 record
58 repair
59 refetch
60 harm: missing file in seg_0000000000.jss
61 follow: kill
62 refetch
63 get
65 record
66 outage
67 repair
68 harm: overwritten sector in seg_0000000005.jss
69 backup: failed backup
70 backup: failed backup
71 compact
72 reconcile
73 export
74 export
75 compact: kill
76 record
78 seal
79 record
80 compact
81 record
82 harm: emptied file in seg_0000000003.jss
83 record
84 export
85 follow
86 reconcile
87 recover: salvage with a backup
88 record
89 dataset
92 record: flipped bit in seg_0000000001.idx
93 seal
94 follow
95 record
96 record
97 refetch
98 follow
99 outage
100 repair
101 repair
102 outage
103 record: overwritten sector in seg_0000000005.idx
104 compact
105 crash: kill
106 reconcile
107 follow
108 seal
109 record
110 crash: power failure
111 backup: good backup
112 recover
113 export
114 outage
115 follow
116 refetch
117 crash: power failure
118 record
119 dataset
120 backup: good backup
121 seal
122 harm: flipped bit in seg_0000000007.jss
123 seal
124 repair: salvage with a backup
finish
