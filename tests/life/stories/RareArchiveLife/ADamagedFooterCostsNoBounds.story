life archive without readers
seed 3153
operator verify
shows salvage
0 record
1 backup: good backup
2 seal
3 get
4 outage
5 refetch
6 record
7 compact
9 recover
10 record
11 seal
13 record
14 outage
15 outage
16 record
17 record
20 record
21 seal
23 refetch
24 backup: good backup
25 record
27 outage
28 compact
29 record
30 get
31 refetch
32 compact
33 outage
34 record
36 harm: flipped bit in seg_0000000004.jss
37 record
38 record
39 harm: zeroed sector in seg_0000000003.jss
40 repair: salvage
41 backup: good backup
42 seal
43 backup: good backup
45 backup: good backup
47 get
49 outage
50 recover
51 record
52 outage
54 seal
55 seal
56 get
57 harm: flipped bit in seg_0000000006.jss
58 compact
59 outage
60 seal
61 compact
62 record
63 record
64 record
65 harm: flipped bit in seg_0000000004.jss
66 record
67 seal
68 harm: flipped bit in varve-compaction.json
69 restore: restored
70 harm: missing file in seg_0000000000.jss
71 outage
72 harm: zeroed sector in seg_0000000003.jss
73 record
74 record
75 backup: failed backup
76 record
77 seal
78 record
79 record
80 harm: shortened file in varve-record.json
81 backup: failed backup
82 harm: missing file in seg_0000000002.jss
83 harm
84 outage
85 restore: restored
86 harm: flipped bit in seg_0000000004.jss
87 record
88 refetch
89 record
finish: salvage with a backup
