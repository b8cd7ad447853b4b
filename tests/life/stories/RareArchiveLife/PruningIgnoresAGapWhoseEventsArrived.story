life archive without readers
seed 200676656
operator repair
1 outage
2 seal
3 record
4 backup: good backup
10 harm: emptied file in seg_0000000001.jss
11 refetch
16 compact
18 record
19 harm: emptied file in varve-gaps.jsonl
21 backup: good backup
30 backup: good backup
finish
