life feed with a lexicon
seed 176759709
operator verify
0 flip a bit in a note: flipped bit in varve-record.json
1 flip a bit in a note: flipped bit in varve-record-scope.json
2 change lexicon
3 database outage
4 add column
5 short run
6 full disk
7 short run
8 settle
9 delete rows
10 harm: zeroed sector in seg_0000000002.jss
11 settle: repair
12 harm: emptied file in seg_0000000000.jss; repair
13 flip a bit in a note: flipped bit in varve-record.json
14 settle
15 backup
16 change lexicon
17 harm: emptied file in seg_0000000003.jss
18 settle: repair
finish
