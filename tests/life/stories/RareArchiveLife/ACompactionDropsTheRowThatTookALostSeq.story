life archive
seed 530100145
operator repair
1 seal
7 backup: good backup
8 record
10 recover
15 record
23 seal
24 record: kill
25 record
27 outage
28 crash: kill
30 refetch
32 seal
33 record
35 record
36 record
37 new column
38 repair
42 compact: unreadable sector in seg_0000000002.idx
43 refetch
44 backup: good backup
51 seal
52 backup: good backup
53 harm: emptied file in seg_0000000004.jss
54 record
55 seal
56 compact
finish
