life archive
seed 99823474
operator repair
0 recover
3 outage
8 harm: zeroed sector in seg_0000000000.jss
finish: repair by salvage; harmful repair
