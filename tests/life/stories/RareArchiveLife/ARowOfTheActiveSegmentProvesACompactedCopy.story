life archive without readers
seed 211628697
operator verify
shows filled row
2 record
3 seal
6 outage
7 refetch
8 outage
9 seal
26 recover
27 backup: good backup
30 seal
36 harm
37 get
38 record
39 recover
40 repair
41 seal
42 harm
43 repair
44 harm: unreadable sector in seg_0000000000.jss
45 record
51 repair: salvage
52 record
53 backup: good backup
54 backup: good backup
55 harm: flipped bit in seg_0000000002.jss
56 seal
57 seal
58 record
59 repair: salvage with a backup
60 record
61 record
62 compact
63 record
64 harm: emptied file in seg_0000000000.jss
65 refetch
66 repair: salvage with a backup
67 harm: shortened file in varve-record.json
68 harm: missing file in seg_0000000005.jss
69 record
70 record
71 repair: salvage
72 repair
73 record
74 backup: good backup
75 refetch
76 record
88 backup: good backup
89 harm: emptied file in seg_0000000003.jss
finish: salvage with a backup
