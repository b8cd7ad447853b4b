life archive without readers
seed 112100045
operator repair
0 record
1 refetch
2 repair
3 record
4 record
5 backup: good backup
6 repair
7 record
8 backup: good backup
9 repair
10 outage
11 repair
12 compact
13 record
14 record
15 record
16 record
17 record
18 repair
19 backup: good backup
20 repair
21 recover
22 outage
23 crash: kill
24 record
25 record
26 compact
27 repair
28 seal
29 outage
30 record
31 record
32 record
33 seal
34 backup: good backup
35 harm: zeroed sector in seg_0000000002.jss
36 backup: good backup
37 record
38 record
39 seal
40 record
41 recover: repair by salvage; harmful repair
42 seal
43 harm
44 outage
45 record
46 get
47 record
48 repair
finish
