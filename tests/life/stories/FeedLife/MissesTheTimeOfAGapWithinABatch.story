life feed
seed 79002036
operator verify
shows database's gap
0 settle
1 backup
2 full disk
3 delete rows
4 delete rows
5 crash: power failure
6 lose archive: lost archive; repair
7 harm: overwritten sector in seg_0000000000.jss
8 backup
9 delete rows
10 delete rows
11 database outage: repair
12 restore: restored database
13 delete rows
14 delete rows
15 harm: overwritten sector in seg_0000000000.jss
16 harm: missing file in seg_0000000004.jss; repair
17 harm: emptied file in seg_0000000004.jss; repair
18 lose archive: lost archive; repair
19 long outage
20 short run
21 settle
22 crash: power failure
23 restore: restored database
24 database outage
25 harm: emptied file in seg_0000000002.jss
26 delete rows
27 settle
28 settle
29 full disk
30 settle
31 backup
32 lose archive: lost archive
33 harm: flipped bit in seg_0000000000.jss
34 delete rows
35 crash: power failure
36 settle: repair
37 database outage
38 settle
39 long outage
finish

life feed
seed 79000126
operator verify
shows database's gap
0 harm: missing file in varve-record-scope.json
1 crash: power failure
2 settle
3 settle
4 long outage
5 delete rows
6 crash: kill
7 harm: zeroed sector in seg_0000000002.jss; repair
8 lose archive: lost archive; repair
9 settle
10 harm: shortened file in seg_0000000001.jss
11 short run
12 full disk
13 backup
14 settle
15 settle
16 database outage
17 short run
18 short run
19 full disk
20 database outage
21 crash: kill
22 harm: overwritten sector in seg_0000000006.jss; repair
23 crash: power failure
24 restore: restored database
25 full disk
26 crash: power failure
27 key
28 full disk
29 long outage
30 settle
31 settle
32 settle
33 short run
34 crash: kill
35 settle
36 settle
37 short run
38 short run
39 settle
finish
