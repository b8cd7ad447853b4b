life feed
seed 79002041
operator verify
shows bounded disk
0 settle
1 harm: shortened file in seg_0000000001.jss; repair
2 database outage
3 delete rows
4 short run
5 key
6 settle
7 delete rows
8 settle
9 key
10 backup
11 long outage
12 lose archive: lost archive
13 delete rows
14 short run
15 short run
16 harm: missing file in seg_0000000001.jss; repair
17 delete rows
18 key
19 restore: restored database
20 restore: restored database
21 settle
22 crash: kill
23 settle
24 crash: power failure
25 settle
26 long outage
27 settle
28 harm: missing file in seg_0000000003.jss; repair
29 short run
30 settle
31 backup
32 settle
33 short run
34 settle
35 settle
36 settle
37 harm: overwritten sector in seg_0000000007.jss; repair
38 server outage
39 settle
finish
