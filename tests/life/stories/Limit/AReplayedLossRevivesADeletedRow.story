life feed
seed 204263470
operator repair
shows limit: replayed loss
1 settle
3 settle
4 delete rows
5 harm: zeroed sector in seg_0000000001.jss
7 crash: kill
8 flip a bit in a note: flipped bit in varve-record.json
finish: repair
