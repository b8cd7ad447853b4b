life feed
seed 80000086
operator verify
shows emptied file
0 settle
1 harm: zeroed sector in seg_0000000000.jss; repair
2 settle
3 server outage
4 delete rows
5 lose archive: lost archive
6 settle
7 delete rows
8 harm: emptied file in varve-record.json
9 settle
10 settle
11 delete rows
12 short run
13 settle
14 server outage
15 backup
16 long outage
17 lose archive: lost archive; repair
18 short run
19 settle
20 backup
21 short run
22 settle
23 restore: restored database
24 settle
25 long outage
26 crash: kill
27 key
28 harm: zeroed sector in seg_0000000001.jss
29 key
30 delete rows
31 delete rows
32 long outage
33 restore: restored database
34 harm: overwritten sector in varve-record.json; repair
35 delete rows
36 crash: kill
37 harm: zeroed sector in seg_0000000003.jss
38 crash: kill
39 settle: repair
finish
