life archive without readers
seed 2050
operator repair
shows spared last copy
0 record
1 get
2 seal
3 seal
4 seal
5 restore
6 get
8 seal
9 record
12 record
13 record
14 backup: good backup
15 record
16 record
17 record
18 recover
19 seal
20 compact
21 outage
23 backup: good backup
26 harm: missing file in varve-record.json
27 harm: unreadable sector in seg_0000000000.jss
28 record
29 seal
30 refetch
31 seal
32 record
33 harm: missing file in seg_0000000001.jss
34 restore: restored
35 seal
36 compact
37 record
38 backup: good backup
39 harm: emptied file in seg_0000000002.jss
40 harm: unreadable sector in varve-compaction.json
41 record
42 backup: failed backup
43 seal
44 record
45 record
46 repair: repair by salvage; harmful repair
47 record
48 seal
49 seal
50 harm: flipped bit in varve-gaps.jsonl
51 get
52 seal
53 backup: good backup
54 seal
55 refetch
56 repair
57 record
58 compact
59 record
60 backup: good backup
61 outage
62 backup: good backup
63 crash: power failure
64 harm
65 record
66 record
67 record
68 record
69 harm: emptied file in varve-compaction.json
70 harm: shortened file in varve-gaps.jsonl
71 backup: good backup
72 record
73 record
74 record
75 repair: repair by fill; harmful repair
76 record
77 record
78 seal
80 restore: restored
81 harm: zeroed sector in seg_0000000000.jss
82 repair: repair by fill; harmful repair
83 record
85 record
87 record
88 record
89 harm: overwritten sector in varve-compaction.json
finish: repair by fill; harmless repair
