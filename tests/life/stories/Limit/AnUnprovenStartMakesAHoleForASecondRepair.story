life archive
seed 530100053
operator repair
shows limit: two mishaps
1 compact
3 export
21 seal
22 seal
23 record
24 export
29 new table
30 backup: good backup
37 record
38 export
39 compact: shortened file in seg_0000000000.idx
40 outage
41 refetch
42 repair
45 harm: overwritten sector in seg_0000000001.jss
46 record
49 outage
50 follow
51 outage
52 seal
53 new column
54 outage
57 record: kill
58 seal
61 backup: failed backup
62 follow
63 follow
64 repair: consent to unproven data; repair by fill; harmful repair
65 record
66 dataset
67 record
68 export
69 repair
70 harm: overwritten sector in varve-retention.json
71 repair: consent to unproven data; repair by fill; harmful repair
finish
