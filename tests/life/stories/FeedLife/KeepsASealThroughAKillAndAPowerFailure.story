life feed
seed 530018272
operator repair
0 crash: kill
1 full disk
2 harm: missing file in seg_0000000002.jss
3 long outage
4 database outage
5 crash: kill
6 crash: power failure
7 flip a bit in a note: flipped bit in varve-record-scope.json
8 flip a bit in a note: flipped bit in varve-feed.json
9 settle
10 settle
11 harm: overwritten sector in seg_0000000000.jss
12 settle: repair
13 server outage
14 long outage
15 settle
16 settle
17 delete rows
18 backup
19 crash: power failure
20 settle
21 crash: power failure
22 settle
23 key
24 restore: restored database
25 long outage
26 settle
27 long outage
28 crash: power failure
29 crash: kill
30 key
31 delete rows
32 long outage
33 crash: kill
34 crash: power failure
35 settle
36 long outage
37 settle
38 settle
39 harm: overwritten sector in varve-record-scope.json
finish
