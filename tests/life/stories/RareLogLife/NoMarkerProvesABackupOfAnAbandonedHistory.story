life log with repeated records
seed 204264081
operator verify
16 append
20 take
21 append
23 append
24 append
26 harm and repair: zeroed sector in seg_2.bin; repair by salvage; harmful repair
30 backup
31 append
34 harm and repair: zeroed sector in seg_0.bin; repair by fill; harmless repair
35 harm and repair: overwritten sector in seg_0.bin; repair by fill; harmless repair
37 harm and repair: flipped bit in seg_0.bin
39 restore
41 append
42 harm and repair: zeroed sector in seg_3.bin; repair by salvage; harmful repair
finish
