life archive without readers
seed 38028614
operator repair
1 compact
8 record
9 harm: shortened file in varve-compaction.json
10 seal
11 harm: missing file in varve-record.json
13 record
14 seal
15 record
17 harm: overwritten sector in seg_0000000001.jss
20 repair: repair by salvage; harmful repair
21 harm: emptied file in seg_0000000000.jss
finish: repair by salvage; harmful repair
