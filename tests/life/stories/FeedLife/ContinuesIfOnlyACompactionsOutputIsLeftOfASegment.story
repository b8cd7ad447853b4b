life feed
seed 81001088
operator verify
shows lost archive
shows limit: first or last segment of an archive
0 backup
1 crash: power failure
2 lose archive: lost archive
3 settle
4 short run
5 settle
6 settle
7 harm: emptied file in varve-feed.json
8 database outage
9 short run
10 settle
11 crash: power failure
12 long outage
13 crash: power failure
14 settle: repair
15 short run
16 database outage
17 crash: power failure
18 short run
19 crash: power failure
20 backup
21 settle
22 settle
23 crash: kill
24 settle
25 crash: power failure
26 settle
27 lose archive: lost archive; repair
28 full disk
29 database outage
30 short run
31 lose archive: lost archive
32 restore: restored database
33 settle
34 full disk
35 crash: power failure
36 settle
37 backup
38 lose archive: lost archive
39 short run
finish

life feed
seed 85000136
operator verify
shows missing file
0 lose archive: lost archive; repair
1 harm: overwritten sector in seg_0000000000.jss
2 crash: power failure
3 settle: repair
4 long outage
5 harm: emptied file in varve-record.json
6 short run
7 full disk
8 settle
9 crash: kill
10 harm: missing file in seg_0000000003.jss
11 long outage
12 crash: kill
13 crash: kill
14 database outage
15 short run
16 crash: power failure
17 harm: zeroed sector in seg_0000000007.jss; repair
18 settle
19 full disk
20 harm: flipped bit in seg_0000000004.jss; repair
21 delete rows
22 full disk
23 settle
24 short run
25 crash: kill
26 short run
27 harm: flipped bit in seg_000000000b.jss
28 long outage
29 harm: overwritten sector in seg_000000000c.jss; repair
30 lose archive: lost archive
31 key
32 full disk
33 harm: flipped bit in seg_0000000000.jss
34 crash: kill
35 delete rows
36 long outage
37 settle: repair
38 lose archive: lost archive; repair
39 settle
finish
