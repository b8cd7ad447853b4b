life archive without readers
seed 204264004
operator repair
0 backup: good backup
1 record
2 crash: power failure
3 record
4 seal
5 record
6 outage
7 harm
8 harm: flipped bit in seg_0000000000.jss
9 seal
10 record
11 record
12 repair: repair by salvage; harmful repair
13 repair
14 outage
15 record
16 harm: emptied file in seg_0000000000.jss
17 crash: kill
18 harm
19 get
20 record
21 outage
22 seal
23 seal
24 record
25 compact
26 repair: consent to unproven data; repair by fill; harmful repair
27 backup: good backup
28 outage
29 compact
30 outage
31 record
32 seal
33 restore: restored
34 outage
35 refetch
36 restore: restored
37 outage
38 record
39 harm: missing file in seg_0000000000.jss
40 record
41 refetch
42 record
43 seal
44 outage
45 backup: good backup
46 outage
47 outage
65 restore: restored
66 crash: power failure
67 record
68 seal
69 seal
70 seal
71 record
72 harm: shortened file in seg_0000000001.jss
77 recover: repair by fill; harmless repair
finish
