life archive
seed 200676019
operator repair
shows limit: two mishaps
4 seal
5 outage
10 record
11 harm: shortened file in seg_0000000000.jss
14 repair: repair by salvage; harmful repair; kill
15 harm: missing file in seg_0000000000.jss
24 record
25 harm: missing file in varve-record.json
26 outage: kill
36 recover
37 record
38 reconcile
39 record
40 outage
41 record
42 record
43 get
44 record
49 record
50 new column
51 refetch
52 recover
53 compact: emptied file in seg_0000000001.idx
54 repair
55 new column
56 repair
57 record
58 seal
59 export
60 compact
65 record
66 export
67 repair
68 outage
69 export
70 seal
71 harm: zeroed sector in seg_0000000001.jss
72 recover: repair by salvage; harmful repair
finish
