life archive without readers
seed 640201002
operator verify
shows reused copy
0 outage
1 seal
2 repair
3 record
4 recover
15 seal
16 get
17 restore
18 seal
19 refetch
20 record
21 refetch
22 compact
23 backup: good backup
24 repair
25 repair
26 record
27 backup: good backup
28 record
29 repair
30 repair
31 harm: missing file in seg_0000000001.jss
32 backup: failed backup
33 seal
34 record
35 record
36 seal
37 repair: salvage
38 backup: good backup
39 repair
40 backup: good backup
41 record
42 restore: restored
43 seal
44 record
45 record
46 record
47 record
48 compact
49 refetch
50 record
51 record
52 backup: good backup
53 repair
54 recover
55 seal
56 compact
57 harm: missing file in varve-gaps.jsonl
58 record
59 harm
60 outage
61 record
62 repair: salvage
63 restore: restored
64 repair
65 backup: good backup
66 harm: overwritten sector in varve-gaps.jsonl
67 seal
68 repair: salvage
69 record
70 crash: power failure
71 record
72 record
73 get
74 record
75 backup: good backup
76 harm: flipped bit in seg_0000000004.jss
77 repair: salvage with a backup
78 crash: power failure
79 repair
80 record
81 restore: restored
82 refetch
83 repair
84 seal
85 outage
86 repair
87 harm: emptied file in seg_0000000003.jss
88 seal
89 repair: salvage with a backup
finish
