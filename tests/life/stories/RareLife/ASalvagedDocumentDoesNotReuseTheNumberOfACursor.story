life readers of kladde
seed 32000032
operator repair
shows cursor: rewritten
0 append
1 seal
2 kill: kill
3 append
4 kill: kill
5 seal
6 retain
7 backup
8 seal
9 append
10 retain
11 retain
12 append
13 seal
14 append
15 seal
16 retain
17 retain
18 restore
19 kill: kill
20 harm: flipped bit in store; repaired
21 restore
22 harm: flipped bit in store; repaired
finish
