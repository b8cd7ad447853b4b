life readers of jss
seed 32000016
operator verify
shows emptied file
0 append
1 append
2 seal
3 harm: flipped bit in seg_0000000000.jss
4 retain: repaired
5 append
6 backup
7 kill: kill
8 harm: flipped bit in seg_0000000000.jss
9 retain
10 append
11 retain: repaired
12 append
13 seal
14 append
15 seal
16 seal
17 harm: emptied file in seg_0000000001.jss; repaired
18 retain
19 kill: kill
20 seal
finish
