life readers of jss
seed 72000063
operator verify
shows emptied file
0 seal
1 append
2 restore
3 retain
4 harm: flipped bit in seg_0000000000.jss; repaired
5 seal
6 append
7 append
8 append
9 append
10 seal
11 append
12 harm: emptied file in seg_0000000001.jss
13 seal
14 append
15 seal
16 seal: repaired
17 append
18 append
19 append
20 retain
21 seal
22 append
23 append
24 append
25 harm: flipped bit in seg_0000000003.jss
26 append: repaired
finish
