life log
seed 119980341
operator verify
2 append
4 append
6 append
8 drop
11 truncate
12 backup: copy
13 append
15 append
20 harm: flipped bit in seg_0.bin
24 repair: salvage that keeps the numbers
27 harm: unreadable sector in seg_0.bin
29 repair: records filled; salvage that keeps the numbers
30 drop
33 backup: copy
finish
