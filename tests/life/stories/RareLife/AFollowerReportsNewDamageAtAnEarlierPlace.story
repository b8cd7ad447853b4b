life readers of feed
seed 72000077
operator repair
shows follow: met damage
0 restore
1 retain
2 backup
3 compact
4 seal
5 backup
6 harm
7 retain
8 harm
9 append
10 harm: flipped bit in seg_0000000000.jss; repaired; repair by salvage; harmful repair
11 harm: flipped bit in seg_0000000000.jss
12 harm
13 append: repaired; repair by salvage; harmful repair
14 seal
15 append
16 restore
17 retain
18 seal
19 kill: kill
20 seal
21 kill: kill
22 restore
23 append
24 harm: flipped bit in seg_0000000000.jss
25 retain
26 seal
finish
