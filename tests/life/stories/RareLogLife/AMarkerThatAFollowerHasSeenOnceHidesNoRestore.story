life log with repeated records
seed 38028949
operator repair
43 take
45 backup
46 drop
48 append
51 follow
52 restore
53 append
54 follow
finish

life log with repeated records
seed 38029362
operator verify
1 harm and repair: unreadable sector in seg_0.bin; repair by salvage; harmful repair
6 backup
7 append
8 follow
14 restore
15 append
16 follow
finish
