life log with divisible batches
seed 204263987
operator repair
0 append
2 consume
3 drop
4 append
5 harm: zeroed sector in seg_0.bin
7 crash: power failure
19 consume
finish: repair by salvage; harmful repair; salvage with new numbers
