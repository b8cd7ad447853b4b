life archive
seed 6250428
operator verify
3 crash: power failure
4 seal
8 record
11 compact
12 record
17 harm: emptied file in seg_0000000000.jss
18 seal
21 record
24 seal
25 record
28 repair: salvage
29 harm: shortened file in varve-gaps.jsonl
35 recover
36 harm: shortened file in seg_0000000004.jss
38 repair
39 record
finish
