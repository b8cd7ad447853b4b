life archive without readers
seed 23000086
operator repair
shows missing file
0 outage
1 compact
2 record
3 record
5 record
7 compact
8 refetch
9 outage
11 refetch
12 record
13 record
14 record
15 harm
16 record
17 harm: flipped bit in varve-compaction.json
18 harm: flipped bit in seg_0000000001.jss
19 record
20 seal
21 record
22 compact
23 backup: failed backup
24 record
25 seal
26 compact
27 backup: failed backup
28 record
29 repair: repair by salvage; harmless repair
30 seal
31 record
32 compact
33 record
35 outage
36 record
37 compact
38 record
39 seal
40 refetch
41 get
42 seal
43 refetch
44 seal
46 record
47 backup: good backup
48 record
49 outage
50 record
51 backup: good backup
52 seal
54 record
55 harm: flipped bit in seg_0000000002.jss
56 seal
57 refetch
58 backup: good backup
59 record
60 seal
61 compact
62 record
63 seal
64 recover: repair by salvage; harmless repair
65 harm: unreadable sector in seg_0000000009.jss
66 record
67 harm: missing file in seg_0000000000.jss
68 seal
69 record
70 compact
71 seal
72 seal
73 backup: good backup
74 repair: repair by fill; harmless repair
75 seal
76 recover
77 record
78 compact
79 record
80 record
81 seal
82 outage
83 get
84 refetch
85 compact
86 get
87 seal
88 record
89 record
finish
