life log
seed 38029316
operator repair
1 append
4 append
5 append
7 append
10 drop
11 append
13 append
17 append
18 harm: flipped bit in seg_3.bin
19 harm: flipped bit in seg_2.bin
20 append
21 backup: copy of damage
22 repair: repair by salvage; harmless repair; salvage that keeps the numbers
23 drop
25 append
28 harm: overwritten sector in seg_1.bin
29 append
30 harm: shortened file in seg_0.bin
34 append
finish: repair by salvage; harmful repair; salvage with new numbers
