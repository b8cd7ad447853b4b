life log with repeated records
seed 38029228
operator repair
6 backup
10 take
11 restore
31 harm and repair: overwritten sector in seg_0.bin; consent to unproven data; repair by fill; harmful repair
32 harm and repair: flipped bit in seg_1.bin; repair by recover; harmless repair
33 append
35 append
39 backup
40 backup
41 append
45 append
46 backup
51 restore
52 harm and repair: missing file in seg_0.bin; repair by fill; harmless repair
53 harm and repair: flipped bit in seg_3.bin; repair by salvage; harmful repair
finish
