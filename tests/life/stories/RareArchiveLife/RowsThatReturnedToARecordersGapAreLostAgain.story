life archive without readers
seed 640200043
operator repair
0 seal
2 record
4 backup: good backup
7 record
8 outage
9 record
10 seal
20 record
21 harm: zeroed sector in seg_0000000002.jss
22 record
23 backup: failed backup
24 crash: power failure
25 repair: repair by salvage; harmful repair
26 harm: emptied file in seg_0000000001.jss
27 seal
28 outage
29 record
36 compact
37 repair: consent to unproven data; repair by fill; harmful repair
38 seal
39 record
40 recover
41 seal
45 crash: kill
46 record
47 backup: good backup
48 outage
49 backup: good backup
50 harm: missing file in seg_0000000001.jss
finish: repair by fill; harmless repair
