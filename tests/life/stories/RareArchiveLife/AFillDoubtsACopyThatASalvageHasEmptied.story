life archive
seed 107397279
operator verify
0 restore
1 restore: kill
2 backup: good backup
3 reconcile
4 backup: good backup
5 harm: shortened file in seg_0000000000.jss
6 repair
7 recover
8 dataset
9 reconcile
10 refetch
11 seal
12 refetch
13 repair
14 record
15 seal
16 harm
17 new table
18 record: unreadable sector in seg_0000000001.idx
19 new column
20 compact
21 seal
22 seal
23 seal
24 reconcile
25 backup: good backup
26 crash: kill
27 reconcile
28 backup: good backup
29 harm: emptied file in varve-compaction.json
30 export
31 record
32 repair
33 record
34 seal
35 dataset
36 crash: kill
37 harm
38 reconcile
39 export
40 record
41 record
42 repair
43 outage
44 harm: overwritten sector in seg_0000000002.jss
45 record
46 seal
47 seal
48 refetch
49 record
50 reconcile
51 seal
52 record
53 backup: good backup
54 harm
55 reconcile
56 reconcile
57 repair: salvage
58 get
59 outage
60 recover
61 seal
62 follow
63 harm: zeroed sector in seg_0000000006.jss
64 backup: failed backup
65 crash: kill
66 export
67 export
68 harm: flipped bit in seg_0000000000.jss
69 harm: overwritten sector in varve-gaps.jsonl
70 compact
71 new table
72 export
73 get
74 record
75 backup: failed backup
76 export
77 outage
78 export
79 harm: missing file in seg_0000000002.jss
80 export
81 record
82 outage
83 reconcile
84 export
85 dataset
86 export
87 seal
88 record
89 record
90 record
91 compact: kill
92 harm
93 backup: failed backup
94 export
95 record
96 follow
97 record
98 reconcile
99 reconcile
100 restore: restored
101 record
102 harm: emptied file in seg_0000000007.jss
103 harm: unreadable sector in seg_0000000002.jss
104 record
105 harm: zeroed sector in varve-record.json
106 record
107 seal
108 repair: salvage with a backup
finish
