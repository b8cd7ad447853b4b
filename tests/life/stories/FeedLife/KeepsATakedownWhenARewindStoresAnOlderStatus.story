life feed
seed 6250099
operator repair
2 short run
3 crash: power failure
4 harm: emptied file in seg_0000000002.jss; repair
5 harm: missing file in seg_0000000000.jss
7 harm: missing file in varve-feed.json
10 harm: flipped bit in seg_0000000002.jss
11 short run: repair
12 settle
14 settle
16 settle
17 settle
18 settle
19 settle
21 harm: shortened file in seg_0000000002.jss
22 settle
23 short run
25 settle
26 settle
30 harm: overwritten sector in seg_0000000002.jss
35 short run: repair
37 flip a bit in a note: flipped bit in varve-record.json
finish
