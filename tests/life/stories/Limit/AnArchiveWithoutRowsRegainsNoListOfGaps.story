life archive without readers
seed 640200103
operator repair
shows limit: lines lost from the list of gaps
1 harm: shortened file in seg_0000000000.jss
23 repair: repair by salvage; harmful repair
24 backup: good backup
25 harm: missing file in varve-gaps.jsonl
finish: list of gaps regained
