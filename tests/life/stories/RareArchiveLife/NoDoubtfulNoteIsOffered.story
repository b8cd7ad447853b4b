life archive without readers
seed 2192
operator repair
shows repair by fill
shows limit: superseded row
0 harm
1 seal
2 record
3 backup: good backup
4 record
5 harm: unreadable sector in seg_0000000001.jss
6 outage
7 record
8 record
9 record
10 seal
11 repair: repair by fill; harmful repair
12 outage
13 record
15 record
17 outage
18 record
19 harm: emptied file in seg_0000000002.jss
20 repair: repair by salvage; harmful repair
21 backup: good backup
22 record
23 compact
24 record
25 compact
26 record
27 seal
29 seal
30 record
32 outage
33 outage
34 record
35 harm: emptied file in seg_0000000004.jss
36 backup: failed backup
37 outage
38 get
39 harm: shortened file in seg_0000000003.jss
40 harm: missing file in seg_0000000002.jss
41 seal
42 repair: repair by fill; harmful repair
43 harm: missing file in seg_0000000004.jss
44 refetch
45 get
46 repair
47 outage
48 refetch
49 get
50 backup: good backup
51 get
53 backup: good backup
54 refetch
55 record
56 backup: good backup
57 record
58 recover
59 seal
60 backup: good backup
61 compact
63 seal
64 harm: flipped bit in varve-compaction.json
65 backup: good backup
66 record
67 seal
68 seal
69 harm: flipped bit in seg_0000000007.jss
70 compact
71 crash: power failure
72 record
73 refetch
74 restore: restored
75 outage
76 seal
77 harm: emptied file in seg_0000000006.jss
78 restore: restored
79 outage
80 harm: missing file in seg_0000000005.jss
81 seal
82 record
83 outage
84 backup: good backup
85 seal
86 harm: flipped bit in varve-gaps.jsonl
87 seal
88 backup: good backup
89 recover: repair by fill; harmless repair
finish
