life feed
seed 268212265
operator repair
0 harm: missing file in seg_0000000000.jss
6 settle
33 harm: zeroed sector in seg_0000000002.jss; repair
34 lose archive: lost archive
35 short run
39 database outage
finish
