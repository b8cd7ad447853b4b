life readers of jss
seed 80000036
operator repair
shows mirror: gap after a second salvage
0 append
1 seal
2 append
3 backup
4 seal
5 restore
6 append
7 seal
8 append
9 harm: shortened file in seg_0000000001.jss
10 retain
11 append
12 seal: repaired; repair by salvage; harmful repair
13 seal
14 append
15 harm: zeroed sector in seg_0000000002.jss; repaired; repair by salvage; harmful repair
16 backup
17 retain
18 seal
19 seal
20 seal
21 restore
22 append
23 retain
24 append
25 restore
26 append
27 seal
28 seal
29 backup
30 seal
31 retain
32 seal
33 restore
34 compact
finish
