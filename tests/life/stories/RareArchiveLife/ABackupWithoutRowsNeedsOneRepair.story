life archive without readers
seed 2033
operator repair
shows repair by restore
0 compact
1 harm: emptied file in varve-record.json
2 crash: kill
3 seal
4 compact
5 harm: missing file in seg_0000000000.jss
6 backup: good backup
7 backup: good backup
8 compact
9 repair: repair by restore; harmful repair
10 record
11 record
12 refetch
14 refetch
15 record
16 backup: good backup
17 get
18 get
19 compact
20 outage
21 harm: zeroed sector in seg_0000000001.jss
22 harm
23 refetch
24 repair: repair by salvage; harmful repair
25 refetch
26 crash: power failure
27 backup: good backup
28 seal
30 record
31 backup: good backup
32 harm: overwritten sector in seg_0000000002.jss
33 seal
34 record
35 harm: zeroed sector in varve-record.json
36 record
37 record
38 crash: kill
39 record
41 harm: flipped bit in varve-gaps.jsonl
42 record
43 repair: repair by salvage; harmful repair
44 record
45 harm
46 repair
47 harm: zeroed sector in varve-record.json
48 record
49 record
50 repair: repair by fill; harmless repair
51 seal
52 record
53 compact
54 recover
55 crash: power failure
56 refetch
57 restore: restored
58 record
59 backup: good backup
60 outage
61 record
62 record
63 refetch
64 harm: unreadable sector in varve-compaction.json
65 restore: restored
66 seal
67 recover
68 restore: restored
69 record
70 harm: flipped bit in varve-record.json
71 record
72 record
73 harm: shortened file in seg_0000000002.jss
74 outage
75 repair: repair by salvage; harmless repair
76 seal
77 get
78 seal
79 seal
80 harm: overwritten sector in varve-compaction.json
81 harm: shortened file in seg_0000000001.jss
82 record
83 crash: kill
84 restore: restored
85 record
86 refetch
87 outage
88 record
89 record
finish
