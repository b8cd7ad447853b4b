life archive without readers
seed 4148
operator repair
shows harmful repair
0 record
1 refetch
2 record
3 record
4 seal
5 refetch
6 recover
7 outage
8 crash: power failure
9 record
10 crash: power failure
11 record
12 seal
13 seal
14 recover
15 record
16 crash: kill
17 refetch
18 harm: flipped bit in seg_0000000002.jss
19 backup: good backup
20 record
21 record
22 record
23 backup: good backup
24 backup: good backup
25 record
26 seal
27 outage
28 seal
29 record
30 record
31 outage
32 record
33 refetch
34 restore: restored
35 refetch
36 get
37 repair
38 record
39 harm: emptied file in varve-gaps.jsonl
40 repair
41 backup: good backup
42 seal
43 backup: good backup
44 harm: flipped bit in seg_0000000003.jss
45 outage
46 restore: restored
47 harm: unreadable sector in varve-record.json
48 get
49 refetch
50 refetch
51 seal
52 outage
53 repair: repair by fill; harmful repair
54 seal
55 outage
56 harm: zeroed sector in seg_0000000000.jss
57 refetch
58 record
59 repair: repair by fill; harmless repair
60 seal
61 refetch
62 get
63 backup: good backup
64 compact
66 refetch
67 outage
68 backup: good backup
69 compact
70 outage
71 harm: missing file in seg_0000000004.jss
72 seal
73 record
74 repair
75 record
76 get
77 record
78 harm: flipped bit in seg_0000000003.jss
79 record
80 record
81 compact
82 record
83 record
84 repair: repair by salvage; harmful repair
85 recover
86 backup: good backup
87 recover
88 seal
89 compact
finish
