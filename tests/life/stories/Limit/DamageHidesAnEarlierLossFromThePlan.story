life log
seed 112000003
operator repair
shows limit: two mishaps
29 append
34 backup: copy
36 harm: shortened file in seg_0.bin
37 close
38 append
39 harm: flipped bit in seg_0.bin
42 repair: repair by salvage; harmful repair; salvage that keeps the numbers
finish
