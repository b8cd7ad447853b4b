life archive
seed 176759525
operator repair
7 seal
16 record
17 outage: emptied file in seg_0000000000.idx
18 seal
20 refetch
21 seal
23 export
30 record
31 outage
33 seal
34 record
35 export
36 refetch
37 dataset
38 record
39 repair
40 repair
41 export
42 record
43 harm: shortened file in seg_0000000003.jss
44 reconcile
45 record
46 refetch
47 harm
48 harm: missing file in seg_0000000002.jss
49 reconcile
50 record
54 repair: repair by salvage; harmful repair
55 outage
56 follow
57 seal
58 reconcile
59 backup: good backup
60 record
61 record
62 repair
63 reconcile
64 outage
65 restore: restored
66 export
67 follow
68 record
69 export
70 record
71 record
78 seal
79 follow
80 crash: kill
81 record
82 seal
83 record
84 harm: overwritten sector in seg_0000000007.jss
85 harm: missing file in varve-retention.json
86 record
96 seal
97 compact
98 repair: repair by fill; harmful repair
finish
