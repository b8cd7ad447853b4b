life readers of arena
seed 70000267
operator repair
shows clickhouse: met damage
0 restore
1 backup
2 append
3 harm
4 retain
5 append
6 seal
7 retain
8 seal
9 seal
10 seal
11 backup
12 append
13 seal
14 seal
15 append
16 seal
17 seal
18 retain
19 append
20 append
21 kill: kill
22 append
23 append
24 kill: kill
25 restore
26 seal
27 retain
28 seal
29 restore
30 backup
31 restore
32 kill: kill
33 append
34 harm: flipped bit in seg_0.bin
finish

life readers of arena
seed 71000012
operator repair
shows clickhouse: met damage
0 seal
1 seal
3 retain
4 append
5 restore
6 retain
7 append
8 seal
9 backup
10 append
11 backup
12 seal
13 seal
14 append
15 retain
16 restore
17 retain
18 append
19 kill: kill
20 append
21 restore
22 seal
23 append
24 append
25 retain
26 kill: kill
27 append
28 harm: flipped bit in seg_0.bin
29 seal
30 restore
31 append
32 restore
33 append
34 kill: kill
35 restore
36 retain
37 harm
38 seal
39 backup
40 append
41 harm: flipped bit in seg_0.bin
42 append
finish
