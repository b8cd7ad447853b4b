life archive without readers
seed 47
operator repair
shows repair by salvage
0 record
2 refetch
3 seal
4 record
5 record
6 get
7 compact
9 outage
11 record
12 record
13 seal
14 restore
16 restore
17 compact
18 seal
19 record
20 get
21 restore
22 compact
23 outage
25 record
26 harm: unreadable sector in seg_0000000003.jss
27 backup: failed backup
28 seal
29 compact
30 record
31 backup: failed backup
32 compact
34 repair: repair by salvage; harmful repair
35 harm: shortened file in seg_0000000003.jss
36 record
37 compact
38 repair: repair by salvage; harmful repair
39 recover
40 harm: overwritten sector in varve-record.json
41 seal
42 seal
43 crash: kill
44 refetch
45 repair
46 record
47 record
48 seal
49 get
50 record
52 harm: zeroed sector in varve-gaps.jsonl
53 harm
54 backup: good backup
55 get
56 record
57 seal
58 seal
59 seal
60 record
61 record
62 harm
63 record
64 repair
65 record
66 outage
67 compact
68 refetch
69 harm: missing file in seg_0000000003.jss
70 repair: repair by fill; harmless repair
71 seal
73 compact
74 get
75 seal
76 crash: kill
77 record
78 harm: flipped bit in seg_0000000000.jss
79 recover: repair by salvage; harmless repair
80 record
82 record
83 backup: good backup
84 record
85 recover
86 record
88 seal
finish
