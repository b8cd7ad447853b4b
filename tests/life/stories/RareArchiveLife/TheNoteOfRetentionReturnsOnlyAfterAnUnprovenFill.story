life archive without readers
seed 119980327
operator repair
shows limit: two mishaps
0 record
1 harm
2 harm
3 record
4 seal
5 seal
6 record
7 record
8 record
9 record
12 harm: zeroed sector in seg_0000000000.jss
13 crash: kill
14 backup: failed backup
15 record
16 seal
17 repair: repair by salvage; harmful repair
18 record
19 refetch
20 crash: kill
21 harm: missing file in seg_0000000001.jss
24 record
25 refetch
26 harm: zeroed sector in seg_0000000000.jss
27 seal
28 crash: power failure
29 compact
30 compact
31 repair: repair by salvage; harmful repair
32 seal
33 recover
51 backup: good backup
52 repair
53 restore: restored
54 seal
55 refetch
56 compact
57 harm: overwritten sector in varve-gaps.jsonl
58 repair: repair by fill; harmless repair
59 record
60 refetch
61 seal
62 repair
63 record
64 record
65 harm: zeroed sector in seg_0000000004.jss
66 harm: flipped bit in varve-retention.json
67 harm: zeroed sector in varve-record.json
68 refetch
69 record
70 repair: consent to unproven data; repair by fill; harmful repair
finish
