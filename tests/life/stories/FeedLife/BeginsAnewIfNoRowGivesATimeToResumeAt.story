life feed with a lexicon
seed 176759635
operator repair
0 flip a bit in a note: flipped bit in varve-record.json
1 database outage
2 long outage
3 backup
4 change lexicon
5 settle
6 change lexicon
7 database outage
8 settle
9 harm: zeroed sector in seg_0000000001.jss
10 settle: repair
11 harm: flipped bit in seg_0000000002.jss; repair
12 harm: missing file in seg_0000000002.jss
13 full disk
14 full disk
15 harm: shortened file in seg_0000000000.jss
16 full disk
17 short run: repair
18 add column
finish
