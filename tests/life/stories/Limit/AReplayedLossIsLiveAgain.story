life feed with a lexicon
seed 530018282
operator repair
shows limit: replayed loss
0 long outage
1 settle
2 server outage
3 settle
4 key
5 harm: zeroed sector in seg_0000000002.jss
6 harm: missing file in varve-record.json
7 restore
8 crash: kill
9 crash: power failure
10 change lexicon: repair
finish
