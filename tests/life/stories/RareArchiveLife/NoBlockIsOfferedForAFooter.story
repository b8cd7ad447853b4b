life archive without readers
seed 1012
operator repair
shows unreadable sector
0 record
1 record
3 harm: emptied file in seg_0000000000.jss
4 record
5 seal
6 outage
7 compact
8 record
9 record
10 backup: good backup
11 record
12 record
13 restore: restored
14 seal
15 recover
16 record
17 record
18 recover
19 compact
20 record
21 seal
22 backup: good backup
23 harm: zeroed sector in seg_0000000000.jss
24 compact
25 seal
26 record
27 seal
28 record
29 refetch
30 repair: repair by salvage; harmful repair
31 record
32 record
33 refetch
34 recover
35 refetch
36 crash: power failure
37 seal
38 seal
39 record
41 harm: flipped bit in seg_0000000000.jss
42 seal
43 seal
44 backup: failed backup
45 record
46 compact
47 seal
48 record
49 record
50 backup: failed backup
51 seal
52 refetch
53 record
54 record
55 compact
56 restore: restored
57 outage
58 refetch
59 harm: overwritten sector in seg_0000000000.jss
60 backup: failed backup
61 seal
62 record
63 restore: restored
65 record
66 outage
67 seal
68 compact
70 compact
71 harm: unreadable sector in seg_0000000004.jss
72 repair: repair by salvage; harmful repair
73 harm: unreadable sector in seg_0000000003.jss
74 restore: restored
75 record
77 backup: good backup
78 record
79 harm
80 outage
81 seal
82 record
83 get
86 record
87 restore: restored
88 seal
89 record
finish
