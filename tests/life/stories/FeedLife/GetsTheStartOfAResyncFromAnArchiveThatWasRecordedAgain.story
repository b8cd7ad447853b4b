life feed
seed 79002090
operator verify
shows lost archive
0 database outage
1 long outage
2 delete rows
3 database outage
4 long outage
5 backup
6 crash: power failure
7 full disk
8 settle
9 harm: flipped bit in seg_0000000008.jss
10 harm: missing file in varve-feed.json; repair
11 crash: kill
12 restore: restored database
13 harm: emptied file in seg_0000000009.jss
14 lose archive: lost archive; repair
15 settle
16 restore: restored database
17 settle
18 restore: restored database
19 harm: emptied file in seg_0000000001.jss
20 settle: repair
21 crash: power failure
22 settle
23 settle
24 harm: overwritten sector in seg_0000000003.jss
25 crash: power failure
26 short run: repair
27 settle
28 settle
29 long outage
30 settle
31 harm: shortened file in seg_0000000006.jss
32 restore: restored database
33 settle: repair
34 server outage
35 database outage
36 backup
37 settle
38 long outage
39 settle
finish
