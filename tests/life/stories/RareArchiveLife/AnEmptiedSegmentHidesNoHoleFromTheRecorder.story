life archive without readers
seed 204263431
operator repair
0 record
1 record
2 refetch
3 outage
4 record
5 record
6 compact
7 seal
8 repair
9 record
10 repair
11 harm: zeroed sector in seg_0000000001.jss
12 repair: repair by salvage; harmful repair
13 restore
14 record
15 record
16 record
17 record
18 seal
19 record
20 seal
21 seal
22 harm: missing file in seg_0000000000.jss
23 backup: good backup
24 refetch
25 record
26 refetch
27 outage
28 record
29 recover
30 record
31 record
32 record
33 refetch
34 repair
35 record
36 harm: shortened file in seg_0000000002.jss
37 record
38 harm: emptied file in seg_0000000003.jss
39 compact
40 backup: failed backup
41 harm: zeroed sector in varve-record.json
42 harm: missing file in seg_0000000001.jss
43 refetch
44 outage
45 outage
46 record
47 backup: failed backup
48 get
49 record
50 compact
51 repair: repair by fill; harmful repair
52 seal
53 seal
54 backup: good backup
55 seal
56 compact
57 backup: good backup
58 record
59 refetch
60 harm: shortened file in seg_0000000003.jss
61 seal
62 record
63 harm: missing file in seg_0000000002.jss
64 record
65 refetch
66 record
67 repair: repair by salvage; harmful repair
68 backup: good backup
69 crash: power failure
70 record
71 record
72 backup: good backup
finish
