life log with repeated records
seed 32638568
operator repair
30 harm and repair: flipped bit in seg_0.bin; repair by salvage; harmful repair
31 backup
32 harm and repair: zeroed sector in seg_0.bin; consent to unproven data; repair by fill; harmful repair
34 backup
finish
