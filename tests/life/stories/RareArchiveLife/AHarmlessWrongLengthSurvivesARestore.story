life archive without readers
seed 38029396
operator repair
0 harm: unreadable sector in seg_0000000000.jss
1 record
3 repair: repair by salvage; harmful repair
4 refetch
6 backup: good backup
7 record
8 restore: restored
9 recover
10 compact
11 repair
12 record
13 outage
14 seal
15 repair
18 record
19 harm: flipped bit in seg_0000000001.jss
20 record
21 seal
24 record
25 seal
26 record
27 backup: failed backup
60 outage
61 restore: restored
62 harm: emptied file in seg_0000000001.jss
63 backup: failed backup
68 record
69 repair
finish
