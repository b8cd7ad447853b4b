life archive without readers
seed 530100176
operator repair
2 record
9 record
11 harm: zeroed sector in seg_0000000000.jss
14 repair: repair by salvage; harmful repair
15 compact
18 refetch
19 harm: flipped bit in varve-record.json
24 repair
25 harm: unreadable sector in seg_0000000001.jss
26 repair: repair by salvage; harmful repair
27 record
finish
