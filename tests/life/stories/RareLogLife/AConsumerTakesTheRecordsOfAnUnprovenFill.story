life log with repeated records
seed 6250884
operator verify
shows consumer before an unproven fill
0 append
3 append
4 backup
5 harm and repair: flipped bit in seg_0.bin; repair by fill; harmless repair
21 restore
23 harm and repair: flipped bit in seg_0.bin; repair by salvage; harmful repair
24 take
25 drop
26 harm and repair: unreadable sector in seg_1.bin; repair by restore; harmful repair
27 backup
32 append
33 take
34 harm and repair: missing file in seg_0.bin; consent to unproven data; repair by fill; harmful repair
39 drop
finish
