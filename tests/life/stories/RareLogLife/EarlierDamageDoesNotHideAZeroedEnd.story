life log
seed 204264190
operator repair
1 append
5 append
6 consume
7 append
11 truncate
12 drop
13 append
15 harm: zeroed sector in seg_0.bin
17 backup: copy of damage
18 harm: zeroed sector in seg_1.bin
19 repair: consent to unproven data; repair by fill; harmful repair; salvage that keeps the numbers
finish
