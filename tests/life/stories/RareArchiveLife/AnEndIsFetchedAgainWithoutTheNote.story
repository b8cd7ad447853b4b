life archive without readers
seed 1046
operator repair
shows refetched row
0 outage
1 record
2 record
3 outage
4 restore
5 harm: shortened file in seg_0000000000.jss
6 seal
7 record
8 record
9 record
10 repair
11 record
12 outage
13 harm: emptied file in varve-gaps.jsonl
14 seal
15 crash: power failure
16 outage
17 harm
18 repair
19 harm: emptied file in varve-record.json
20 outage
21 outage
22 repair
23 record
24 record
25 seal
27 refetch
28 record
29 harm: shortened file in varve-record.json
30 refetch
31 recover
32 harm: overwritten sector in seg_0000000001.jss
33 record
34 harm: shortened file in varve-record.json
35 backup: failed backup
36 repair: repair by salvage; harmful repair
37 seal
38 harm: zeroed sector in seg_0000000001.jss
39 harm: zeroed sector in seg_0000000003.jss
40 harm: missing file in varve-gaps.jsonl
41 repair: repair by salvage; harmful repair
42 recover
43 record
44 restore
45 record
46 backup: good backup
47 compact
48 record
49 get
50 refetch
51 record
52 record
53 seal
54 seal
55 get
56 record
57 harm: missing file in varve-record.json
58 harm: shortened file in varve-compaction.json
59 record
60 backup: good backup
61 record
62 get
63 repair
64 backup: good backup
66 seal
67 record
68 harm: flipped bit in seg_0000000003.jss
69 record
70 record
71 record
72 record
73 backup: good backup
74 record
75 record
76 repair: repair by fill; harmless repair
77 harm: missing file in varve-record.json
78 backup: good backup
79 refetch
80 record
81 backup: good backup
82 record
83 seal
84 crash: power failure
85 record
86 restore: restored
87 seal
88 seal
89 crash: kill
finish
