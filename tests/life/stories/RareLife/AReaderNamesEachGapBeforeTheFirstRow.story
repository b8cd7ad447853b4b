life readers of jss
seed 72000121
operator repair
shows resume: gap before the first row
0 harm
1 compact
2 append
3 append
4 seal
5 backup
6 kill: kill
7 harm: flipped bit in seg_0000000000.jss
8 backup: repaired; repair by fill; harmless repair
9 backup
10 retain
11 append
12 compact
13 seal
14 retain
15 kill: kill
16 restore
17 append
18 restore
19 kill: kill
20 compact
21 harm: flipped bit in seg_0000000000.jss; repaired; repair by salvage; harmful repair
22 retain
23 seal
24 backup
25 append
26 append
27 harm: flipped bit in seg_0000000002.jss
28 seal: repaired; repair by salvage; harmful repair
29 append
30 retain
31 seal
32 append
33 harm: unreadable sector in seg_0000000002.jss
34 harm
35 harm: repaired; repair by salvage; harmful repair
36 seal
37 retain
38 kill: kill
finish

life readers of jss
seed 77000030
operator repair
shows clickhouse: gap before the first row
0 backup
1 append
2 append
3 seal
4 append
5 append
6 seal
7 append
8 compact
9 retain
10 kill: kill
11 append
12 harm: flipped bit in seg_0000000003.jss; repaired; repair by salvage; harmful repair
13 append
14 retain
15 compact
16 compact
17 seal
18 seal
19 append
20 append
21 retain
finish
