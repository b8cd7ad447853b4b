life archive without readers
seed 42000299
operator repair
shows repair by fill
0 outage
3 record
4 backup: good backup
5 record
6 seal
7 record
8 get
9 recover
11 record
12 seal
13 compact
14 record
15 harm: overwritten sector in seg_0000000002.jss
16 record
17 record
18 repair: repair by salvage; harmful repair
19 record
20 record
22 record
23 record
24 crash: power failure
25 backup: good backup
26 record
27 seal
28 record
29 record
31 record
32 seal
34 harm: unreadable sector in seg_0000000000.jss
35 seal
36 refetch
37 record
38 seal
39 seal
40 repair: repair by salvage; harmful repair
41 record
42 harm: unreadable sector in seg_0000000002.jss
43 recover: repair by salvage; harmful repair
44 outage
45 backup: good backup
46 record
47 restore: restored
48 harm: emptied file in seg_0000000000.jss
49 record
50 compact
51 compact
52 repair: repair by fill; harmless repair
53 refetch
55 record
56 seal
57 backup: good backup
58 seal
59 harm: zeroed sector in varve-compaction.json
60 repair: repair by fill; harmless repair
61 record
62 backup: good backup
63 seal
64 refetch
65 seal
66 seal
67 harm: shortened file in seg_0000000001.jss
68 record
69 seal
70 repair: repair by fill; harmless repair
71 record
72 record
73 seal
74 outage
75 harm: emptied file in seg_0000000002.jss
76 outage
77 seal
78 record
79 compact
80 harm
81 backup: failed backup
82 repair: repair by salvage; harmless repair
83 record
84 compact
85 record
86 record
87 record
89 harm: flipped bit in varve-record.json
finish: repair by fill; harmless repair
