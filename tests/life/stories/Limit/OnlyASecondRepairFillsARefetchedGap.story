life archive without readers
seed 640201403
operator repair
shows limit: two mishaps
7 seal
9 outage
10 record
14 seal
17 record
30 seal
31 backup: good backup
33 harm: missing file in seg_0000000001.jss
37 repair: repair by salvage; harmful repair
38 refetch
40 backup: good backup
46 restore: restored
47 harm: overwritten sector in seg_0000000002.jss
48 repair: repair by fill; harmless repair
finish
