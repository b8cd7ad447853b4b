life archive
seed 6250590
operator verify
20 crash: power failure
23 repair: salvage
26 seal
27 export
28 follow
29 recover
30 export
31 compact
32 record
33 compact
34 seal
35 record
36 compact
37 dataset
52 record
53 record
56 harm: flipped bit in seg_0000000004.jss
57 harm: emptied file in seg_0000000000.jss
58 repair: salvage
59 repair
62 compact
63 repair
64 refetch
70 export
71 record
72 harm: emptied file in seg_0000000003.jss
73 refetch
74 record
77 outage
78 harm: emptied file in seg_0000000005.jss
79 record
80 recover: salvage
finish
