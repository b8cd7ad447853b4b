life log
seed 6250923
operator verify
shows limit: cut end of a log
52 append
53 append
55 append
56 append
57 append
58 append
59 append
60 backup: copy
61 append
63 drop
65 append
66 append
67 append
70 crash: power failure
71 harm: zeroed sector in format.json
78 harm: flipped bit in seg_2.bin
88 repair: salvage that keeps the numbers
91 truncate
94 backup: copy
finish
