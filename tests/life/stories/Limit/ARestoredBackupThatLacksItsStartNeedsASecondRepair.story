life archive without readers
seed 186729017
operator repair
shows limit: two mishaps
0 record
1 seal
2 repair
3 compact
4 harm: shortened file in varve-compaction.json
5 record
6 backup: good backup
7 record
8 seal
9 repair
10 seal
11 repair
12 crash: power failure
13 seal
14 get
15 backup: good backup
16 repair
17 record
18 repair
19 seal
24 record
25 record
26 record
27 seal
28 record
29 record
30 record
31 backup: good backup
32 seal
33 backup: good backup
34 backup: good backup
35 crash: power failure
36 outage
37 record
38 recover
39 outage
40 seal
41 repair
42 refetch
43 harm: overwritten sector in seg_0000000002.jss
44 seal
45 repair: repair by salvage; harmful repair
46 repair
47 refetch
48 repair
49 seal
50 seal
51 seal
52 record
53 refetch
54 seal
55 outage
56 record
57 backup: good backup
58 restore: restored
59 harm: missing file in seg_0000000000.jss
60 record
61 compact
62 backup: good backup
63 harm: flipped bit in seg_0000000003.jss
64 record
65 record
66 outage
67 repair: repair by salvage; harmful repair
68 record
69 repair
70 refetch
71 refetch
72 crash: power failure
73 harm: shortened file in seg_000000000a.jss
74 outage
75 harm: zeroed sector in seg_0000000006.jss
76 repair: consent to discard; repair by restore; harmful repair
finish
