life readers of jss
seed 50001024
operator verify
shows mirror: gap after a second salvage
0 backup
1 append
2 append
3 restore
4 append
5 kill: kill
6 seal
7 retain
8 append
9 seal
10 restore
11 seal
12 append
13 retain
14 append
15 append
16 backup
17 seal
18 append
19 seal
20 retain
21 seal
22 append
23 kill: kill
24 harm: flipped bit in seg_0000000002.jss
25 seal
26 kill
27 append
28 kill
29 harm
30 append
31 compact
32 compact
33 retain: repaired
34 harm: zeroed sector in seg_0000000001.jss
35 append
36 backup
37 retain
38 append
39 compact
40 kill
41 append
42 append
43 kill: repaired
44 append
45 append
46 append
47 seal
48 backup
49 backup
50 seal
51 harm: flipped bit in seg_0000000002.jss; repaired
52 append
finish
