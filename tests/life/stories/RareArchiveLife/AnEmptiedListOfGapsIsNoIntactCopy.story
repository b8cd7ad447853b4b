life archive
seed 555000037
operator repair
0 outage
1 repair
2 reconcile
3 restore
4 export
5 record
6 seal
7 harm: missing file in varve-record.json
8 backup: good backup
9 seal
10 seal
11 harm: emptied file in varve-gaps.jsonl
12 repair
13 export
14 export
15 repair
16 compact
17 new table
18 dataset
19 record
20 refetch
21 record
22 seal
23 record
24 record
25 export
26 repair
27 backup: good backup
28 recover
29 harm: missing file in seg_0000000000.jss
30 record
31 seal
32 harm: zeroed sector in seg_0000000002.jss
33 record
34 record
35 restore: restored
36 export
37 follow
38 seal
39 export
40 export
41 recover
42 record
43 follow
44 crash: power failure
45 record
46 outage
47 export
48 seal
49 dataset
50 record
51 seal
52 harm: zeroed sector in seg_0000000001.jss
53 record
54 record
55 harm: unreadable sector in seg_0000000004.jss
56 refetch
57 harm: missing file in seg_0000000000.jss
58 record
59 record
60 backup: failed backup
61 seal
62 export
63 harm: flipped bit in varve-gaps.jsonl
64 crash: power failure
65 record
66 record
67 seal
68 crash: kill
69 new column
70 export
71 record
72 dataset
73 refetch
74 repair: repair by salvage; harmful repair
75 repair
76 record
77 record: missing file in seg_0000000001.idx
78 export
79 harm: zeroed sector in seg_0000000005.jss
80 outage
81 record
82 harm: zeroed sector in varve-record.json
83 export
84 export
85 export
86 record
87 backup: failed backup
88 record
89 repair: consent to unproven data; repair by fill; harmful repair
90 recover
91 restore: restored
92 record
93 backup: good backup
finish
