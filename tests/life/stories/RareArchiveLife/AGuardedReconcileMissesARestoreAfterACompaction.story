life archive
seed 530100570
operator verify
0 new table
1 repair
2 reconcile
3 refetch
4 reconcile
5 repair
6 record
7 dataset
8 seal
9 record
10 crash: power failure
11 backup: good backup
12 seal
13 export
14 refetch
15 record
16 recover
17 follow
18 export
19 record
20 seal
21 dataset
22 get
23 export
24 export
25 follow
26 dataset
27 harm: flipped bit in varve-record.json
28 crash: kill
29 reconcile
30 dataset
31 seal
32 follow
33 export
34 outage
35 backup: good backup
36 reconcile
37 compact
38 record
39 repair
40 seal
41 refetch
42 harm: zeroed sector in seg_0000000002.jss
43 backup: failed backup
44 repair: salvage with a backup
45 refetch
46 record
47 reconcile
48 seal
49 repair
50 refetch
51 seal
52 record
53 record
54 export
55 record
56 record
57 record
58 export
59 repair
60 crash: kill
61 crash: kill
62 new table
63 seal
64 refetch
65 record
66 export
67 record
68 dataset
69 backup: good backup
70 outage
71 export
72 dataset
73 get
74 outage
75 record
76 export
77 new column
78 outage
79 record
80 export
81 record
82 repair
83 export
84 export
85 export
86 refetch
87 record
88 recover
89 seal
90 new table
91 repair
92 follow
93 harm: overwritten sector in varve-retention.json
94 export
95 crash: kill
96 restore: restored
97 restore: restored
98 refetch
99 repair
100 record
101 record
102 seal
103 repair
104 dataset
105 record
106 record
107 compact
108 repair
109 harm: shortened file in varve-gaps.jsonl
110 record
111 record
112 dataset
113 record
114 refetch
115 record
116 export
117 crash: power failure
118 export
119 compact
120 repair
121 record
122 compact
123 outage
124 crash: power failure
finish
