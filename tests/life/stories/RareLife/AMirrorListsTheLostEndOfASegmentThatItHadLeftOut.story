life readers of jss
seed 83000027
operator repair
shows mirror: gap
0 retain
1 retain
2 seal
3 append
4 seal
5 backup
6 compact
7 compact
8 harm: flipped bit in seg_0000000000.jss
9 append
10 restore
11 kill: kill
12 append
13 retain
14 retain
15 append
16 append
17 append
18 append
19 seal
20 backup
21 restore
22 seal
23 append
24 seal
25 compact
26 append
27 backup
28 seal
29 retain
30 restore
31 harm: zeroed sector in seg_0000000001.jss
32 compact
33 append: repaired; repair by salvage; harmless repair
34 append
35 retain
36 append
37 compact
38 append
39 seal
40 seal
41 seal
42 seal
43 kill: kill
44 retain
45 seal
46 append
47 append
48 retain
49 seal
50 append
51 compact
52 retain
53 compact
54 compact
55 kill: kill
56 kill: kill
57 harm: overwritten sector in seg_0000000006.jss
58 kill
59 retain: repaired; repair by salvage; harmful repair
finish
