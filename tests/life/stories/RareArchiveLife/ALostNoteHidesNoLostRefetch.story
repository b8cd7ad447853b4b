life archive without readers
seed 200676664
operator repair
2 record
3 crash: power failure
4 record
5 repair
6 repair
7 record
8 harm: overwritten sector in varve-record.json
9 harm
10 recover
11 outage
12 record
13 repair
14 compact
15 backup: good backup
16 record
17 record
18 compact
19 record
24 repair
25 repair
26 record
27 seal
28 recover
29 record
30 record
31 record
32 backup: good backup
33 seal
34 refetch
35 record
36 record
37 harm: emptied file in seg_0000000002.jss
38 compact
39 repair: repair by salvage; harmful repair
44 harm
45 repair
46 repair
47 compact
48 repair
49 repair
50 repair
51 record
53 recover
54 record
55 record
56 record
57 record
58 harm: flipped bit in varve-record.json
59 harm: shortened file in seg_0000000005.jss
60 record
61 seal
62 seal
72 repair
73 record
finish
