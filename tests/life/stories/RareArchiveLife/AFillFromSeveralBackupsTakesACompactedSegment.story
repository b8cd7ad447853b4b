life archive without readers
seed 112100064
operator verify
0 record
1 recover
2 record
3 record
4 record
5 record
6 recover
7 compact
8 refetch
9 record
10 seal
11 repair
12 backup: good backup
13 refetch
14 compact
15 record
16 repair
17 harm: flipped bit in varve-record.json
18 repair
19 seal
20 harm: flipped bit in varve-compaction.json
21 record
22 record
23 record
24 crash: kill
25 backup: good backup
26 outage
27 seal
28 repair
29 repair
30 refetch
31 get
32 repair
33 compact
34 repair
35 compact
36 refetch
37 harm: overwritten sector in seg_0000000002.jss
38 record
39 record
40 backup: failed backup
41 seal
42 seal
43 crash: power failure
44 seal
45 seal
46 backup: failed backup
47 record
48 record
49 crash: kill
50 refetch
51 refetch
52 record
53 repair: salvage
54 restore: restored
55 recover
56 record
57 harm: overwritten sector in seg_0000000002.jss
58 harm: shortened file in seg_0000000003.jss
59 record
60 compact
61 record
62 backup: failed backup
63 harm: shortened file in varve-gaps.jsonl
64 record
65 repair: salvage with a backup
finish
