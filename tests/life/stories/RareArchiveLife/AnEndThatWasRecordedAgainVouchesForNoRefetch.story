life archive without readers
seed 23000275
operator repair
shows spared last copy
0 record
1 recover
2 record
3 record
4 record
5 seal
6 record
7 outage
8 record
9 seal
10 harm: unreadable sector in varve-gaps.jsonl
11 compact
12 backup: failed backup
13 seal
14 seal
15 record
16 record
17 record
18 restore
19 outage
20 backup: failed backup
21 harm: zeroed sector in seg_0000000000.jss
22 record
23 repair: repair by salvage; harmful repair
24 record
25 seal
26 refetch
29 record
30 backup: good backup
32 recover
33 refetch
34 record
35 seal
36 get
37 seal
38 restore: restored
39 harm: zeroed sector in varve-record.json
40 record
41 get
42 refetch
43 get
44 refetch
45 record
46 harm: shortened file in varve-gaps.jsonl
47 outage
48 repair: repair by fill; harmful repair
49 backup: good backup
50 harm: missing file in seg_0000000003.jss
51 record
52 record
53 repair
54 record
55 backup: good backup
56 harm: overwritten sector in varve-gaps.jsonl
57 compact
58 seal
59 seal
60 crash: kill
61 get
62 refetch
63 repair
64 harm: shortened file in varve-gaps.jsonl
65 compact
66 record
67 backup: good backup
68 recover: repair by fill; harmful repair
69 refetch
70 record
71 record
72 restore: restored
73 record
75 backup: good backup
76 record
77 backup: good backup
78 harm: flipped bit in seg_0000000004.jss
79 record
80 harm
81 record
82 record
83 repair: repair by salvage; harmless repair
84 record
85 refetch
86 crash: kill
88 record
89 record
finish
