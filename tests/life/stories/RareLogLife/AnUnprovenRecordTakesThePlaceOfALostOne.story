life log
seed 201717691
operator repair
0 append
2 append
3 drop
5 backup: copy
6 harm: shortened file in seg_0.bin
12 append
28 append
29 harm: shortened file in seg_0.bin
finish: repair by restore; harmful repair; restored
