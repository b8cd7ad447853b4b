life archive without readers
seed 38029153
operator repair
shows limit: two mishaps
0 crash: kill
1 refetch
5 seal
6 backup: good backup
7 record
9 harm: emptied file in varve-record.json
10 record
13 record
14 record
16 crash: kill
17 refetch
18 seal
19 harm: shortened file in seg_0000000001.jss
20 repair: repair by salvage; harmful repair
21 record
24 backup: good backup
30 harm: missing file in varve-gaps.jsonl
34 outage
35 seal
36 record
37 repair
40 harm: zeroed sector in seg_0000000001.jss
finish: repair by salvage; harmful repair
