life readers of jss
seed 99823349
operator repair
0 append
1 seal
2 harm: flipped bit in seg_0000000000.jss
6 compact: repaired; repair by salvage; harmful repair
7 append
8 compact
11 append
12 append
13 append
14 harm: flipped bit in seg_0000000001.jss; repaired; repair by salvage; harmful repair
15 kill: kill
16 compact
17 seal
18 seal
19 append
20 append
21 retain
22 append
23 seal
24 compact
25 seal
26 harm: overwritten sector in seg_0000000002.jss; repaired; repair by salvage; harmful repair
27 retain
28 kill: kill
29 seal
finish
