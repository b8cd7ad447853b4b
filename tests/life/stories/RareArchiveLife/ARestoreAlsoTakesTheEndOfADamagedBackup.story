life archive without readers
seed 42000170
operator repair
shows repair by restore
0 harm: emptied file in varve-record.json
1 backup: good backup
2 outage
3 record
4 outage
5 backup: good backup
6 record
7 repair
8 record
9 seal
10 record
11 compact
12 outage
13 get
14 harm: overwritten sector in seg_0000000000.jss
15 repair: repair by salvage; harmful repair
16 record
17 get
18 refetch
19 record
20 record
21 outage
22 record
23 recover
25 get
26 record
27 get
28 restore: restored
29 refetch
30 record
31 record
32 recover
33 refetch
34 record
35 record
36 record
37 record
38 backup: good backup
39 seal
40 harm: shortened file in seg_0000000000.jss
41 record
42 outage
43 backup: failed backup
44 record
45 repair: repair by salvage; harmful repair
46 harm: overwritten sector in seg_0000000002.jss
47 repair: consent to discard; repair by restore; harmful repair
48 record
49 record
50 backup: good backup
51 record
52 record
53 outage
54 record
57 record
58 refetch
59 harm: shortened file in seg_0000000001.jss
60 repair: repair by fill; harmless repair
61 record
62 seal
63 record
64 record
65 record
66 record
67 seal
68 record
69 record
70 record
71 record
72 seal
73 backup: good backup
74 record
75 record
76 refetch
77 seal
78 record
79 record
80 harm: overwritten sector in seg_0000000001.jss
81 seal
82 seal
83 repair: repair by fill; harmless repair
84 record
85 backup: good backup
86 record
87 refetch
88 refetch
89 compact
finish
