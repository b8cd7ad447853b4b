life log with divisible batches
seed 319
operator verify
shows damage
3 append
4 append
5 append
6 truncate
9 append
10 harm: flipped bit in seg_0.bin
11 crash: kill
12 consume
38013 harm: zeroed sector in seg_1.bin
14 append
15 repair: salvage with new numbers
17 consume
finish
