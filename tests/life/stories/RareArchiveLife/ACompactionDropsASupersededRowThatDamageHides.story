life archive without readers
seed 211628526
operator verify
0 repair
1 record
2 record
3 compact
4 record
5 restore
6 outage
7 record
8 record
9 seal
10 crash: power failure
11 compact
12 repair
13 backup: good backup
14 backup: good backup
15 seal
16 record
17 crash: kill
18 outage
19 repair
20 repair
21 crash: kill
22 recover
23 compact
24 record
25 seal
26 get
36 backup: good backup
37 crash: power failure
38 repair
39 repair
40 record
41 repair
42 backup: good backup
43 harm: missing file in seg_0000000003.jss
44 repair: salvage
45 recover
46 repair
47 record
48 seal
49 compact
50 seal
51 record
52 compact
53 refetch
54 backup: good backup
55 repair
56 record
57 repair
58 harm: unreadable sector in seg_0000000002.jss
59 outage
60 record
61 record
62 refetch
63 get
64 record
65 record
66 seal
67 record
68 seal
69 compact
70 compact
71 record
72 record
73 repair: salvage
finish
