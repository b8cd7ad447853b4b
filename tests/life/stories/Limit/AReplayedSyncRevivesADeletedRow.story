life quiet feed
seed 6250264
operator repair
shows limit: replayed loss
0 server outage
2 long outage
3 settle
4 harm: emptied file in varve-record-scope.json
5 database outage
6 flip a bit in a note: flipped bit in varve-record.json
7 settle
8 crash: kill
9 short run
10 lose archive: lost archive; repair
11 harm: zeroed sector in seg_0000000000.jss; repair
14 delete rows
15 flip a bit in a note: flipped bit in varve-record.json
16 settle
finish
