life feed
seed 287
operator verify
shows lost archive
0 database outage
1 database outage
2 delete rows
3 settle
4 settle
5 lose archive: lost archive
6 settle
7 crash: power failure
8 lose archive: lost archive
9 settle
10 harm: emptied file in seg_0000000000.jss
11 short run
12 settle
13 delete rows
14 settle
15 harm: overwritten sector in varve-feed.json
16 server outage
17 database outage
18 settle
19 database outage
20 long outage
21 crash: power failure
22 crash: power failure
23 full disk
24 lose archive: lost archive; repair
25 harm: shortened file in seg_0000000001.jss; repair
26 delete rows
27 short run
28 delete rows
29 delete rows
30 key
31 settle
32 database outage
33 database outage
34 crash: kill
35 full disk
36 backup
37 backup
38 crash: power failure
39 key
finish
