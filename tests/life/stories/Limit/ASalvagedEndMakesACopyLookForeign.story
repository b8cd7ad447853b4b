life archive without readers
seed 200676457
operator repair
shows limit: two mishaps
22 seal
23 record
27 record
30 recover
31 seal
32 record
33 outage
34 record
35 crash: kill
36 record
37 compact
41 crash: power failure
67 compact
69 backup: good backup
70 record
71 harm: overwritten sector in seg_0000000002.jss
74 repair: repair by salvage; harmful repair
76 record
77 harm: emptied file in seg_0000000000.jss
78 record
finish: repair by salvage; harmful repair
