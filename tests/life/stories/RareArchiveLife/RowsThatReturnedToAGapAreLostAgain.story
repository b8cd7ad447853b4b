life archive
seed 204263719
operator repair
5 reconcile
6 dataset
7 seal
8 compact
9 seal
20 record
21 follow
22 backup: good backup
23 restore: restored
24 outage
25 seal
26 restore: restored
27 compact
28 dataset
29 record
35 export
36 repair
37 repair
38 seal
39 export
40 record
41 record
42 export
43 backup: good backup
44 new column
50 seal
51 repair
52 outage
53 backup: good backup
54 harm: zeroed sector in seg_0000000002.jss
55 crash: power failure
56 record
57 outage
58 crash: power failure
59 follow
60 reconcile
61 repair: repair by fill; harmless repair
62 record
63 harm: missing file in seg_0000000002.jss
64 repair: repair by salvage; harmful repair
81 compact
82 seal
83 repair
84 harm: overwritten sector in varve-compaction.json
85 record
86 seal
87 outage
88 dataset
89 repair: consent to unproven data; repair by fill; harmful repair
90 follow
91 dataset
92 harm: missing file in seg_0000000002.jss
finish: repair by salvage; harmful repair
