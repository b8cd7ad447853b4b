life readers of arena
seed 75000022
operator repair
shows follow: rewritten
0 append
1 seal
2 append
3 append
4 seal
5 append
6 compact
7 harm: flipped bit in seg_0.bin
8 seal: repaired; repair by salvage; harmful repair
9 append
10 append
11 seal
12 restore
13 retain
14 append
15 compact
16 kill: kill
17 seal
18 backup
19 kill: kill
20 restore
21 append
22 seal
23 compact
24 retain
25 seal
26 restore
27 compact
28 seal
29 seal
30 retain
31 retain
32 append
33 restore
34 retain
35 retain
36 append
37 compact
38 seal
finish
