life archive without readers
seed 119979823
operator repair
0 record
1 get
2 repair
3 record
4 refetch
5 seal
6 seal
7 record
8 repair
9 get
10 repair
11 harm: overwritten sector in varve-record.json
12 compact
13 harm: zeroed sector in seg_0000000000.jss
14 seal
15 recover: repair by salvage; harmful repair
16 seal
17 repair
18 backup: good backup
19 record
20 get
21 harm: unreadable sector in varve-gaps.jsonl
22 repair: repair by fill; harmless repair
23 record
24 repair
25 record
26 recover
27 seal
28 record
29 repair
30 refetch
31 repair
32 seal
33 record
34 seal
35 record
36 record
37 record
38 record
39 seal
40 record
41 refetch
42 outage
43 harm: shortened file in seg_0000000001.jss
44 harm: flipped bit in seg_0000000007.jss
45 record
46 backup: failed backup
47 record
48 repair: repair by salvage; harmful repair
49 seal
50 seal
51 record
52 get
53 record
54 record
55 record
56 compact
57 seal
58 compact
59 record
60 seal
61 harm: emptied file in seg_0000000006.jss
62 backup: failed backup
63 record
64 record
65 outage
66 recover: repair by salvage; harmful repair
67 refetch
68 outage
69 record
70 harm: zeroed sector in seg_0000000001.jss
71 record
72 record
73 harm: emptied file in varve-gaps.jsonl
74 record
75 harm: overwritten sector in seg_0000000002.jss
76 backup: good backup
77 backup: good backup
78 record
79 backup: good backup
80 record
81 record
82 compact
83 record
84 crash: power failure
85 get
86 repair: repair by fill; harmful repair
87 harm: overwritten sector in seg_0000000008.jss
88 backup: good backup
finish: repair by fill; harmless repair
