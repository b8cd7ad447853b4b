life feed
seed 79000096
operator verify
shows missing file
0 delete rows
1 short run
2 delete rows
3 harm: flipped bit in seg_0000000002.jss
4 crash: repair; kill
5 harm: missing file in varve-record-scope.json
6 database outage
7 short run
8 settle
9 backup
10 harm: overwritten sector in varve-record-scope.json
11 harm: overwritten sector in seg_0000000004.jss; repair
12 harm: flipped bit in seg_0000000005.jss
13 delete rows
14 delete rows
15 settle: repair
16 delete rows
17 delete rows
18 server outage
19 database outage
20 harm: flipped bit in seg_0000000008.jss
21 database outage: repair
22 key
23 delete rows
24 crash: power failure
25 delete rows
26 key
27 delete rows
28 harm: shortened file in seg_0000000007.jss; repair
29 crash: power failure
30 settle
31 long outage
32 lose archive: lost archive; repair
33 settle
34 restore: restored database
35 lose archive: lost archive
36 settle
37 harm: missing file in seg_0000000002.jss; repair
38 crash: kill
39 settle
finish
