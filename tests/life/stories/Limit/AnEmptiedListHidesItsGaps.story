life archive
seed 6
operator verify
shows limit: lines lost from the list of gaps
3 outage
25 record
26 harm: overwritten sector in varve-record.json
31 harm: emptied file in varve-gaps.jsonl
finish
