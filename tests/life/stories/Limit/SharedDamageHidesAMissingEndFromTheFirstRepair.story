life archive without readers
seed 640200623
operator repair
shows limit: two mishaps
6 seal
7 harm: unreadable sector in varve-record.json
41 record
42 recover: repair by salvage; harmful repair
47 backup: good backup
48 seal
49 repair
50 compact
53 record
54 harm: zeroed sector in seg_0000000000.jss
55 outage
56 get
57 backup: good backup
58 seal
59 record
60 compact
63 harm: overwritten sector in varve-compaction.json
64 seal
65 harm: flipped bit in seg_0000000002.jss
66 backup: failed backup
67 harm: missing file in seg_0000000003.jss
68 backup: failed backup
69 record
70 record
finish: repair by fill; harmless repair
