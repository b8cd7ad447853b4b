life archive
seed 200676279
operator verify
shows limit: two mishaps
1 reconcile
2 follow
3 record
11 record
12 backup: good backup
14 record
17 record
20 seal
22 follow
23 record
24 outage
30 outage
32 record
33 recover
34 recover
35 outage
36 record
38 record
39 seal
41 record
43 record
45 refetch
46 harm: flipped bit in varve-record.json
47 compact
48 backup: good backup
49 outage
51 refetch
52 record
53 backup: good backup
55 compact
56 recover: emptied file in seg_0000000002.idx
58 outage
59 compact
60 record
61 seal
62 backup: good backup
63 compact
64 outage
65 crash: kill
66 follow
67 get
68 seal
72 record
73 harm: flipped bit in seg_0000000004.jss
74 restore: restored
75 record
76 repair: shortened file in seg_0000000001.idx
77 repair
78 record
79 get
80 follow
81 export
82 export: emptied file in seg_0000000001.idx
83 reconcile
84 record
85 harm: flipped bit in seg_0000000006.jss
86 record
87 export
88 export
89 repair
90 outage
91 backup: good backup
92 harm: overwritten sector in seg_0000000006.jss
finish: salvage with a backup
