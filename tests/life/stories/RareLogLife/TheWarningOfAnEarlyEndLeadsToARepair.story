life log
seed 6250329
operator verify
3 append
4 harm: flipped bit in seg_0.bin
5 append
6 crash: kill
8 append
9 append
11 repair: salvage with new numbers
14 append
16 harm: shortened file in seg_4.bin
finish: salvage with new numbers
