life archive
seed 204263519
operator repair
9 harm: shortened file in seg_0000000000.jss
10 record
17 reconcile
18 new table
19 seal
20 record
23 harm
24 backup: good backup
25 harm: overwritten sector in varve-record.json
26 record
27 refetch
28 refetch
29 record
30 export
31 repair
32 export
33 harm: unreadable sector in varve-record.json
34 seal
35 seal
36 repair: repair by fill; harmless repair
37 harm: shortened file in seg_0000000001.jss
38 new column
39 export: kill
40 reconcile
41 recover: repair by fill; harmful repair
42 record
43 record
44 record
45 record
46 new column
47 outage
48 harm: shortened file in seg_0000000000.jss
49 harm: shortened file in seg_0000000001.jss
50 compact
51 record
52 export
57 record
58 reconcile
59 backup: failed backup
60 export
69 seal
70 follow
71 compact
72 follow
73 refetch
74 repair: repair by salvage; harmful repair
finish
