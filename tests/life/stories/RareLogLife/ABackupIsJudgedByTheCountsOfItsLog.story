life log with repeated records
seed 38029795
operator repair
2 harm and repair: missing file in seg_0.bin; repair by salvage; harmful repair
4 append
6 append
7 append
10 append
14 append
41 harm and repair: flipped bit in seg_0.bin
42 harm and repair: shortened file in seg_0.bin
44 backup
finish
