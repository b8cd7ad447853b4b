life quiet feed
seed 176759671
operator repair
1 crash: kill
2 short run
3 settle
4 full disk
5 harm: zeroed sector in seg_0000000001.jss; repair
6 server outage
8 full disk
10 long outage
11 short run
14 lose archive: lost archive
15 database outage
16 full disk
17 settle
18 settle
19 database outage
20 settle
22 settle
23 settle
24 short run
25 harm: overwritten sector in varve-feed.json
26 database outage
27 short run
29 harm: zeroed sector in seg_0000000005.jss
30 delete rows
32 settle: repair
finish
