life log
seed 6250683
operator verify
74 append
76 append
78 consume
79 harm: zeroed sector in seg_0.bin
80 repair: salvage with new numbers
88 consume
finish
