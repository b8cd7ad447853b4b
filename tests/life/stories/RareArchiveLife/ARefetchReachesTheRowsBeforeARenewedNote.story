life archive without readers
seed 211628701
operator repair
0 harm: shortened file in varve-record.json
1 record
6 compact
7 record
8 crash: kill
10 harm: emptied file in seg_0000000000.jss
finish: repair by salvage; harmful repair
