life feed
seed 80001303
operator verify
shows retention
0 key
1 delete rows
2 harm: zeroed sector in seg_0000000001.jss; repair
3 crash: kill
4 crash: power failure
5 backup
6 lose archive: lost archive
7 backup
8 harm: missing file in seg_0000000000.jss; repair
9 harm: overwritten sector in seg_0000000002.jss; repair
10 database outage
11 full disk
12 harm: missing file in varve-record-scope.json
13 settle
14 settle
15 settle
16 database outage
17 crash: power failure
18 restore: restored database
19 database outage
20 harm: overwritten sector in seg_0000000008.jss
21 restore: restored database
22 crash: kill
23 restore: restored database
24 settle: repair
25 delete rows
26 backup
27 lose archive: lost archive; repair
28 short run
29 harm: flipped bit in seg_0000000002.jss
30 harm: shortened file in seg_0000000001.jss; repair
31 settle
32 settle
33 restore: restored database
34 delete rows
35 harm: overwritten sector in seg_0000000005.jss; repair
36 delete rows
37 crash: power failure
38 settle
39 harm: overwritten sector in seg_0000000003.jss
finish: repair
