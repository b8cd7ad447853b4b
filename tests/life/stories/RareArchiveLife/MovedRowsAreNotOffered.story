life archive without readers
seed 2236
operator repair
shows repair by fill
0 record
1 record
2 seal
3 record
4 seal
5 record
6 outage
7 backup: good backup
8 harm: overwritten sector in seg_0000000000.jss
9 outage
10 record
11 outage
12 record
13 compact
14 recover: repair by fill; harmless repair
15 harm
16 seal
17 record
19 compact
20 crash: kill
21 outage
22 restore: restored
23 record
24 crash: power failure
25 backup: good backup
26 record
27 seal
28 record
29 harm: shortened file in seg_0000000000.jss
30 harm: zeroed sector in seg_0000000002.jss
31 record
32 repair: repair by fill; harmless repair
33 record
34 harm: zeroed sector in seg_0000000004.jss
35 backup: failed backup
36 compact
37 record
38 record
39 harm: emptied file in seg_0000000001.jss
40 repair: repair by fill; harmful repair
43 compact
44 record
45 seal
46 record
47 outage
48 compact
50 outage
51 record
52 record
53 seal
54 record
55 seal
56 seal
57 seal
58 record
60 backup: good backup
61 get
62 refetch
63 crash: kill
64 record
65 refetch
66 record
67 record
68 record
69 harm: zeroed sector in seg_0000000005.jss
70 repair: repair by salvage; harmful repair
71 record
72 crash: power failure
73 record
74 record
75 recover
76 record
77 record
78 harm
79 compact
80 repair
82 outage
83 record
84 get
85 seal
86 record
87 seal
88 seal
89 get
finish
