life archive without readers
seed 556000031
operator repair
0 harm: zeroed sector in seg_0000000000.jss
1 record
2 harm
3 recover: repair by salvage; harmful repair
4 repair
5 seal
6 recover
7 repair
8 get
9 refetch
10 harm: shortened file in seg_0000000000.jss
11 refetch
12 compact
13 repair: repair by salvage; harmful repair
14 get
15 repair
16 record
17 backup: good backup
18 seal
19 get
20 seal
21 seal
22 seal
23 compact
24 record
25 record
26 record
27 record
28 harm: flipped bit in varve-compaction.json
29 refetch
30 compact
31 harm: overwritten sector in seg_0000000001.jss
32 harm: flipped bit in varve-gaps.jsonl
33 harm: emptied file in seg_0000000002.jss
34 record
35 refetch
36 refetch
37 harm: unreadable sector in varve-record.json
38 seal
39 record
40 harm: flipped bit in seg_0000000000.jss
41 harm
42 record
43 record
44 get
45 refetch
46 record
47 seal
48 repair: consent to unproven data; repair by fill; harmful repair
finish
