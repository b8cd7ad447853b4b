life feed
seed 83000597
operator verify
shows emptied file
0 database outage
1 restore
2 settle
3 harm: missing file in varve-feed.json
4 delete rows
5 restore
6 restore
7 key
8 crash: power failure
9 harm: missing file in varve-record-scope.json
10 settle
11 settle
12 delete rows
13 long outage
14 short run
15 long outage
16 database outage
17 harm: zeroed sector in seg_0000000003.jss
18 database outage: repair
19 crash: power failure
20 harm: emptied file in varve-record.json
21 key
22 key
23 delete rows
24 short run
25 harm: flipped bit in seg_0000000006.jss
26 key
27 key
28 settle: repair
29 settle
30 harm: flipped bit in seg_0000000007.jss
31 harm: overwritten sector in varve-record-scope.json
32 delete rows
33 key
34 backup
35 settle: repair
36 restore: restored database
37 settle
38 settle
39 long outage
finish
