life feed
seed 182742291
operator verify
0 flip a bit in a note: flipped bit in varve-record.json
1 crash: power failure
2 harm: flipped bit in seg_0000000001.jss
4 settle: repair
7 settle
8 flip a bit in a note: flipped bit in varve-record-scope.json
9 settle
10 harm: overwritten sector in varve-feed.json
11 crash: power failure
13 settle
finish
