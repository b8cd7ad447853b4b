life archive without readers
seed 640200104
operator repair
11 compact
12 recover
13 seal
14 compact
15 get
16 seal
17 harm: missing file in seg_0000000000.jss
18 refetch
19 refetch
20 record
21 crash: kill
33 seal
34 repair
35 harm: zeroed sector in varve-record.json
36 repair
37 record
38 record
39 backup: good backup
40 seal
41 refetch
42 seal
43 seal
44 backup: good backup
45 record
46 record
47 backup: good backup
48 outage
49 record
50 outage
51 record
57 record
58 crash: power failure
59 outage
60 record
61 backup: good backup
62 seal
63 outage
64 harm: flipped bit in seg_0000000002.jss
65 compact
66 restore: restored
67 backup: good backup
68 record
69 seal
70 record
71 seal
72 seal
73 get
74 restore: restored
75 record
76 outage
77 backup: good backup
78 seal
79 record
80 seal
81 refetch
82 backup: good backup
83 record
84 refetch
85 harm: zeroed sector in varve-record.json
86 record
87 harm: shortened file in seg_0000000007.jss
88 refetch
89 record
finish
