life log
seed 186728732
operator repair
17 consume
28 append
29 append
32 drop
35 backup: copy
40 harm: unreadable sector in seg_0.bin
47 repair: repair by salvage; harmful repair; salvage that keeps the numbers
48 append
49 harm: shortened file in seg_0.bin
52 consume
54 consume
55 repair: consent to unproven data; repair by fill; harmful repair; unproven records of another history
59 drop
finish
