life feed
seed 6250188
operator verify
1 harm: shortened file in seg_0000000000.jss
2 harm: overwritten sector in seg_0000000000.jss
3 settle: repair
4 harm: zeroed sector in seg_0000000002.jss; repair
6 harm: overwritten sector in varve-record-scope.json
8 settle
9 harm: overwritten sector in seg_0000000001.jss
10 lose archive: lost archive; repair
11 crash: kill
12 full disk
13 harm: zeroed sector in seg_0000000001.jss
14 settle: repair
18 harm: zeroed sector in seg_0000000001.jss; repair
19 lose archive: lost archive
20 short run
21 harm: emptied file in seg_0000000000.jss
22 server outage
25 long outage
26 crash: power failure
27 database outage
28 settle
finish
