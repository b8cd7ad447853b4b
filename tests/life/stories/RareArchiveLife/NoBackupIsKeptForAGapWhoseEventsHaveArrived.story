life archive
seed 176759644
operator repair
2 record
4 record
5 harm: flipped bit in varve-record.json
9 backup: good backup
22 recover
23 outage
25 record
27 harm: shortened file in seg_0000000000.jss
35 repair: repair by recover; harmful repair
39 backup: good backup
42 restore: restored
43 harm: emptied file in varve-gaps.jsonl
48 backup: good backup
49 recover: consent to unproven data; repair by fill; harmful repair
105 backup: good backup
finish
