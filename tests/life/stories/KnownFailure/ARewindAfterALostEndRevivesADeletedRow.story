life quiet feed
seed 530018031
operator verify
shows known failure: replayed loss
0 crash: kill
1 database outage
2 database outage
3 harm: zeroed sector in seg_0000000004.jss
4 short run: repair
5 crash: power failure
6 harm: missing file in seg_0000000006.jss; repair
7 settle
8 flip a bit in a note: flipped bit in varve-feed.json
9 delete rows
10 harm: zeroed sector in seg_0000000006.jss
11 flip a bit in a note: flipped bit in varve-record-scope.json
12 delete rows
13 restore
14 crash: kill
15 crash: power failure
16 long outage
17 restore
18 settle: repair
finish
