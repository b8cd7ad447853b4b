life archive
seed 261557936
operator repair
2 record
3 new table
12 dataset
13 record
32 record
33 export
34 export
35 follow
40 export
41 backup: good backup
42 repair
43 outage
48 dataset
49 record
50 refetch
51 dataset
52 crash: kill
53 harm
63 export
64 repair
65 restore: restored
66 seal
67 seal
68 refetch
69 record
70 record
71 seal
72 record
73 record
74 repair
75 export
76 dataset
finish
