life archive without readers
seed 38028401
operator repair
shows limit: two mishaps
2 seal
6 crash: power failure
7 seal
9 record
11 compact
26 record
27 seal
28 backup: good backup
29 harm: missing file in seg_0000000002.jss
31 repair: repair by salvage; harmful repair
33 recover
37 seal
38 backup: good backup
39 record
46 seal
47 record
48 harm: missing file in seg_0000000000.jss
53 repair: repair by fill; harmless repair
finish
