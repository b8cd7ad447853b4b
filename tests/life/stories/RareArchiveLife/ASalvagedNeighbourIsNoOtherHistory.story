life archive without readers
seed 23
operator repair
shows repair by fill
0 record
2 seal
3 record
4 record
5 compact
6 record
7 seal
8 record
9 recover
10 record
11 restore
12 restore
13 seal
14 backup: good backup
15 seal
16 compact
17 refetch
18 record
19 compact
20 backup: good backup
21 recover
22 seal
23 seal
25 harm: unreadable sector in seg_0000000004.jss
26 compact
27 repair: consent to unproven data; repair by fill; harmful repair
28 seal
29 compact
30 outage
31 seal
32 harm
33 record
35 recover
36 harm: overwritten sector in seg_0000000003.jss
37 harm
38 backup: good backup
39 seal
40 recover: repair by fill; harmless repair
41 backup: good backup
42 record
43 backup: good backup
44 seal
45 record
46 record
47 seal
48 crash: kill
49 harm: overwritten sector in seg_0000000006.jss
50 refetch
51 repair: repair by salvage; harmless repair
53 outage
54 seal
55 record
56 record
57 record
58 refetch
59 harm: flipped bit in seg_0000000007.jss
60 record
61 refetch
62 record
63 recover: repair by fill; harmless repair
64 record
66 seal
67 harm: unreadable sector in seg_0000000007.jss
68 crash: kill
69 recover: repair by salvage; harmful repair
70 crash: power failure
71 crash: kill
73 record
74 record
75 get
76 crash: power failure
77 recover
78 seal
79 harm: zeroed sector in seg_0000000005.jss
80 seal
81 repair: repair by fill; harmless repair
82 record
83 recover
84 record
85 record
87 seal
finish
