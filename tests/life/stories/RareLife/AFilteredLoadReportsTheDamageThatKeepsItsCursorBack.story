life readers of jss
seed 32000066
operator repair
shows missing file
0 append
1 append
2 seal
3 seal
4 compact
5 seal
6 append
7 seal
8 append
9 retain
10 harm: flipped bit in seg_0000000001.jss
11 compact
12 seal: repaired; repair by salvage; harmful repair
13 compact
14 append
15 append
16 seal
17 backup
18 backup
19 retain
20 backup
21 harm: flipped bit in seg_0000000002.jss
22 retain: repaired; repair by fill; harmless repair
23 restore
24 seal
25 append
26 harm: missing file in seg_0000000003.jss
27 append: repaired; repair by salvage; harmful repair
finish
