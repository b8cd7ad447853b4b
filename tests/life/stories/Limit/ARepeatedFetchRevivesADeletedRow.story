life quiet feed
seed 6250264
operator repair
shows limit: repeated fetch
0 server outage
1 settle
2 long outage
3 settle
5 database outage
6 flip a bit in a note: flipped bit in varve-record.json
8 crash: kill
9 short run
10 lose archive: lost archive; repair
11 harm: zeroed sector in seg_0000000000.jss; repair
14 delete rows
15 flip a bit in a note: flipped bit in varve-record.json
16 settle
finish
