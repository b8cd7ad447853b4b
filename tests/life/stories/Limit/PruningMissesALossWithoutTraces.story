life document
seed 76
operator repair
shows limit: loss without traces
5 change: created
6 backup: backup verified
7 repair
8 crash: power failure
9 change
15 inspect
16 refresh
17 close
18 harm: flipped bit in shop
19 harm: missing file in shop
52 change: created
53 close
54 purge
55 inspect
56 inspect
57 backup: backup verified
58 backup: backup verified
59 harm: emptied file in shop
60 disk
61 change
62 change
63 flush
64 change
65 change
77 change
78 change
79 crash: power failure
80 flush
81 transaction
82 repair: repair by restore; harmful repair
83 repair
84 transaction
85 flush
86 repair
87 crash: power failure
88 disk
89 backup: backup verified
finish
