life archive without readers
seed 176760292
operator repair
34 outage
39 harm: emptied file in seg_0000000000.jss
41 record
42 seal
48 record
49 seal
50 refetch
52 outage
53 repair
56 harm: unreadable sector in seg_0000000002.jss
60 repair: repair by salvage; harmful repair
61 backup: good backup
62 record
63 compact
66 refetch
67 harm: unreadable sector in seg_0000000002.jss
72 harm: unreadable sector in seg_0000000001.jss
76 repair: consent to unproven data; repair by fill; harmful repair
finish
