life feed
seed 223
operator verify
shows shortened file
0 restore
1 settle
2 settle
3 long outage
4 database outage
5 full disk
6 delete rows
7 harm: zeroed sector in seg_0000000002.jss; repair
8 delete rows
9 lose archive: lost archive
10 delete rows
11 full disk
12 settle
13 database outage
14 restore
15 delete rows
16 harm: missing file in seg_0000000002.jss; repair
17 full disk
18 short run
19 settle
20 settle
21 harm: emptied file in seg_0000000002.jss; repair
22 crash: kill
23 delete rows
24 settle
25 key
26 settle
27 harm: shortened file in seg_0000000005.jss; repair
28 crash: kill
29 settle
30 database outage
31 settle
32 database outage
33 harm: emptied file in seg_0000000009.jss; repair
34 settle
35 delete rows
36 restore
37 settle
38 harm: emptied file in seg_000000000a.jss; repair
39 crash: kill
finish
