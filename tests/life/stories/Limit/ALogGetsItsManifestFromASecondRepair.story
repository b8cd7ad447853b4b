life log with divisible batches
seed 200676376
operator repair
shows limit: two mishaps
12 consume
22 append
23 backup: copy
26 harm: shortened file in seg_1.bin
27 harm: emptied file in seg_0.bin
32 append
33 harm: missing file in format.json
41 repair: repair by fill; harmless repair; records filled; salvage that keeps the numbers
finish
