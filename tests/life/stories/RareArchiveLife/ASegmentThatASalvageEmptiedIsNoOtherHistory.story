life archive
seed 204263559
operator verify
2 compact
3 dataset
6 record
7 backup: good backup
22 seal
23 seal
24 record
25 reconcile
26 seal
27 record
28 follow
29 repair
30 backup: good backup
31 record: missing file in seg_0000000002.idx
32 record
33 seal
34 record
35 export: zeroed sector in seg_0000000000.idx
36 compact
37 record
38 repair
39 record
50 new table
51 record
52 record
53 reconcile
54 backup: good backup
55 harm: unreadable sector in seg_0000000004.jss
56 dataset
57 outage
58 backup: good backup
59 export
60 backup: good backup
61 record
62 refetch
63 compact
64 record
65 compact
66 reconcile
67 dataset
68 get
69 record
70 harm: unreadable sector in seg_0000000001.jss
71 export
72 reconcile
73 new table
74 outage
75 compact
76 dataset
77 reconcile
78 reconcile
79 record
80 record
81 recover: salvage
82 harm: zeroed sector in seg_0000000000.jss
83 recover: salvage with a backup
finish
