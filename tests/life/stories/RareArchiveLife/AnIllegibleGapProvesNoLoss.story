life archive without readers
seed 4160
operator repair
shows damage to the list of gaps
2 harm
3 harm: flipped bit in seg_0000000000.jss
4 crash: power failure
5 record
6 repair
7 compact
9 seal
10 record
11 get
12 record
13 outage
14 record
16 backup: good backup
17 seal
18 harm: unreadable sector in varve-compaction.json
19 harm: flipped bit in seg_0000000001.jss
20 backup: failed backup
21 seal
22 record
23 repair: repair by fill; harmless repair
24 seal
25 record
26 backup: good backup
27 recover
28 record
31 recover
32 outage
33 seal
34 compact
35 record
36 refetch
37 record
38 record
39 record
40 refetch
41 harm: overwritten sector in varve-compaction.json
42 recover
43 harm: overwritten sector in varve-gaps.jsonl
44 record
45 compact
46 harm: zeroed sector in seg_0000000002.jss
47 backup: failed backup
48 backup: failed backup
49 record
50 recover: repair by salvage; harmless repair
51 recover
52 harm: shortened file in seg_0000000003.jss
53 harm: shortened file in seg_0000000001.jss
54 seal
55 seal
56 crash: power failure
57 repair: repair by fill; harmless repair
58 crash: power failure
59 record
60 seal
61 crash: power failure
62 crash: power failure
63 record
65 record
66 seal
67 outage
69 backup: good backup
70 record
71 backup: good backup
72 harm: overwritten sector in seg_0000000007.jss
73 repair: repair by fill; harmless repair
74 outage
75 refetch
76 outage
77 seal
78 outage
79 record
80 outage
81 compact
82 record
83 refetch
84 record
85 seal
86 record
87 backup: good backup
88 record
89 record
finish
