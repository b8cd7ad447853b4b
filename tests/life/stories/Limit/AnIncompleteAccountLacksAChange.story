life archive
seed 46
operator repair
shows limit: incomplete account
0 get
1 seal
2 follow
3 harm
4 follow
5 follow
6 recover
7 repair
8 backup: good backup
9 repair
10 record
11 get
12 record
13 repair
14 record
15 seal
16 seal
17 seal
18 record
19 repair
20 harm
21 follow
22 compact
23 record
24 record
25 record
26 record
27 backup: good backup
28 backup: good backup
29 seal
30 repair
31 follow
32 outage
33 follow
34 follow
35 follow
36 record
37 follow
38 refetch
39 follow
40 record
41 repair
42 compact
43 record
44 outage
45 recover
46 follow
47 recover
48 record
49 refetch
50 harm: zeroed sector in varve-compaction.json
51 harm: shortened file in seg_0000000004.jss
52 follow
53 harm: shortened file in varve-gaps.jsonl
54 harm: overwritten sector in seg_0000000000.jss
55 recover: consent to unproven data; repair by fill; harmful repair
56 repair
57 repair
58 refetch
59 seal
60 follow
61 repair
62 record
63 record
64 follow
65 follow
66 follow
67 crash: power failure
68 follow
69 follow
70 seal
71 follow
72 follow
73 record
74 seal
75 get
76 follow
77 get
78 harm: shortened file in seg_0000000005.jss
79 backup: failed backup
80 refetch
81 get
82 refetch
83 compact
84 dataset
85 record
86 follow
87 seal
88 record
89 seal
90 record
91 follow
92 record
93 dataset
94 seal
95 backup: failed backup
96 record
97 follow
98 follow
99 compact
100 backup: failed backup
101 follow
102 dataset
103 follow
104 follow
105 record
106 harm: missing file in varve-record.json
107 follow
108 record
109 seal
110 seal
111 record
112 follow
113 harm: overwritten sector in varve-compaction.json
114 harm: emptied file in seg_000000000c.jss
115 dataset
116 seal
117 repair: repair by fill; harmless repair
118 refetch
119 outage
120 record
121 follow
finish
