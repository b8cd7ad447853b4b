life archive
seed 13000056
operator verify
shows damage to the list of gaps
0 restore
1 export
2 record
3 dataset
4 new table
5 export
7 harm: shortened file in seg_0000000000.jss
8 dataset
9 record
11 new column
12 reconcile
13 crash: kill
14 repair: salvage
16 record
17 seal
18 record
19 export
20 reconcile
21 dataset
22 export
24 backup: good backup
25 new table
27 compact
28 record
29 follow
30 record
31 export
32 export
33 seal
34 backup: good backup
35 compact
36 harm: shortened file in seg_0000000000.jss
37 export
38 export
39 record
40 export
41 record
42 backup: failed backup
43 outage
44 follow
45 export
46 backup: failed backup
47 record
48 reconcile
49 seal
50 harm: flipped bit in varve-gaps.jsonl
51 record
52 record
53 seal
54 refetch
55 seal
56 backup: failed backup
57 follow
58 repair: salvage
59 new table
60 refetch
61 follow
62 new table
64 harm: missing file in varve-gaps.jsonl
65 outage
66 export
67 harm: emptied file in varve-record.json
68 refetch
69 follow
70 new table
71 seal
72 restore: restored
73 export
74 export
75 harm
76 seal
77 export
78 refetch
79 crash: kill
80 new column
81 record
83 backup: good backup
84 crash: kill
85 outage
86 follow
88 outage
89 seal
90 export
92 dataset
93 record
94 harm: flipped bit in varve-compaction.json
95 repair
96 record
97 dataset
98 harm: unreadable sector in varve-gaps.jsonl
99 record
100 record
101 follow
102 export
103 refetch
104 new table
105 backup: failed backup
106 repair: salvage
108 record
109 record
110 seal
111 reconcile
112 refetch
113 record
114 export
115 new table
116 reconcile
117 harm: overwritten sector in seg_0000000001.jss
118 harm: zeroed sector in seg_0000000005.jss
119 export
120 record
121 follow
122 dataset
123 seal
124 backup: failed backup
finish: salvage with a backup
