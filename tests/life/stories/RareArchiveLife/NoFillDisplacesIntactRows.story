life archive without readers
seed 3089
operator repair
shows harmful repair
0 refetch
1 record
2 outage
3 outage
4 record
5 backup: good backup
6 record
7 record
8 seal
9 record
10 compact
11 refetch
13 harm: unreadable sector in varve-record.json
14 record
15 repair: repair by salvage; harmful repair
16 seal
17 harm: overwritten sector in varve-gaps.jsonl
18 repair: repair by fill; harmful repair
19 get
20 record
21 refetch
22 harm: unreadable sector in varve-gaps.jsonl
23 backup: failed backup
24 record
25 repair: repair by salvage; harmful repair
26 refetch
28 record
29 record
30 record
31 harm: flipped bit in seg_0000000001.jss
32 outage
33 backup: failed backup
34 seal
35 seal
36 repair: repair by salvage; harmful repair
37 harm: emptied file in varve-compaction.json
38 record
39 restore: restored
40 record
41 record
42 seal
43 record
44 harm
45 harm: zeroed sector in seg_0000000002.jss
46 refetch
47 record
48 repair: repair by salvage; harmful repair
50 restore: restored
51 recover
53 harm: emptied file in seg_0000000001.jss
54 record
55 backup: good backup
56 repair
58 record
60 seal
61 record
62 record
63 backup: good backup
64 record
65 record
66 record
67 recover
68 seal
69 refetch
71 recover
72 backup: good backup
73 recover
75 record
76 record
77 record
78 recover
79 seal
80 refetch
81 harm: flipped bit in seg_0000000000.jss
82 recover: repair by fill; harmless repair
83 record
84 refetch
86 backup: good backup
87 seal
88 record
89 harm: overwritten sector in seg_0000000002.jss
finish: repair by fill; harmless repair
