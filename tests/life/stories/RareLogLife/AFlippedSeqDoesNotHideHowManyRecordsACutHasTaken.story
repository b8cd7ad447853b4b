life log
seed 119979562
operator repair
0 append
12 harm: emptied file in seg_1.bin
13 repair: repair by salvage; harmful repair; salvage with new numbers
51 append
53 consume
54 append
56 drop
62 harm: shortened file in seg_0.bin
63 append
64 harm: flipped bit in seg_0.bin
finish: repair by salvage; harmful repair; salvage with new numbers
