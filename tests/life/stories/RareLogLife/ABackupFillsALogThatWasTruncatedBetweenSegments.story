life log
seed 38028515
operator repair
78 append
79 append
83 backup: copy
86 truncate
87 append
107 harm: missing file in seg_0.bin
92 repair: repair by fill; harmless repair; records filled; salvage that keeps the numbers
finish
