life readers of jss
seed 99823389
operator verify
2 append
3 seal
6 append
7 kill: kill
8 retain
9 compact
10 retain
11 seal
12 kill: kill
13 backup
14 seal
15 retain
16 restore
17 compact
18 restore
19 append
20 append
21 backup
22 retain
23 kill: kill
24 compact
25 compact
26 backup
27 restore
28 append
29 seal
30 seal
31 append
32 retain
33 retain
34 kill: kill
40 backup
41 compact
finish
