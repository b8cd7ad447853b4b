life archive without readers
seed 182742103
operator repair
3 seal
5 record
10 seal
11 outage
12 record
15 seal
21 recover
22 harm: shortened file in seg_0000000003.jss
finish: repair by salvage; harmful repair
