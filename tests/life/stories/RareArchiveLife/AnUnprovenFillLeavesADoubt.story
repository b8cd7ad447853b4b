life archive without readers
seed 182741918
operator repair
0 backup: good backup
1 compact
2 refetch
6 harm: overwritten sector in seg_0000000000.jss
14 harm
15 repair: repair by salvage; harmful repair
16 harm: zeroed sector in seg_0000000000.jss
17 record
18 record
19 seal
20 backup: failed backup
35 backup: failed backup
36 repair: consent to unproven data; repair by fill; harmful repair
37 record
38 compact
39 seal
40 get
41 backup: good backup
42 get
43 record
44 outage
60 record
61 seal
62 backup: good backup
finish
