life archive without readers
seed 119979928
operator repair
shows limit: two mishaps
0 compact
1 record
4 compact
5 recover
10 seal
11 record
14 seal
15 record
16 seal
17 record
21 compact
23 harm: emptied file in seg_0000000003.jss
24 repair: repair by salvage; harmful repair
25 record
28 backup: good backup
29 harm: emptied file in varve-gaps.jsonl
30 harm: missing file in seg_0000000001.jss
31 harm: missing file in seg_0000000003.jss
finish: repair by fill; harmless repair
