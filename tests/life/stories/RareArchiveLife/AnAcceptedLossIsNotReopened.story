life archive without readers
seed 3115
operator repair
shows repair by fill
1 seal
2 harm
3 record
4 get
5 record
6 backup: good backup
7 record
8 harm
10 record
11 refetch
12 backup: good backup
14 compact
15 record
16 outage
17 harm: unreadable sector in seg_0000000000.jss
18 seal
19 record
20 crash: kill
21 recover: repair by salvage; harmful repair
23 crash: kill
24 record
25 backup: good backup
26 record
28 record
29 record
30 harm: missing file in varve-record.json
31 harm: zeroed sector in varve-retention.json
32 harm: zeroed sector in varve-gaps.jsonl
33 record
34 seal
35 harm: emptied file in seg_0000000003.jss
36 backup: failed backup
37 repair: repair by salvage; harmful repair
38 record
39 record
41 record
42 record
43 seal
44 harm: overwritten sector in seg_0000000003.jss
45 backup: failed backup
46 backup: failed backup
47 backup: failed backup
48 get
49 backup: failed backup
50 record
51 repair: repair by fill; harmful repair
52 outage
53 record
54 refetch
55 record
56 restore: restored
57 seal
58 outage
59 record
60 refetch
61 backup: good backup
62 seal
63 refetch
64 record
65 backup: good backup
66 record
68 harm: flipped bit in varve-retention.json
69 record
70 repair
71 record
72 record
73 compact
75 harm: overwritten sector in seg_0000000003.jss
76 backup: failed backup
77 crash: power failure
78 repair: repair by fill; harmless repair
79 seal
80 refetch
81 seal
82 harm: emptied file in seg_0000000002.jss
83 record
84 record
85 repair: repair by fill; harmless repair
86 compact
87 record
88 recover
89 seal
finish
