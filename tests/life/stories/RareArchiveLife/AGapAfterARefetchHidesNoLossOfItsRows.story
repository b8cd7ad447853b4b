life archive
seed 176759507
operator repair
13 seal
15 record
16 outage
17 record
31 compact
32 refetch
36 outage
37 seal
45 record
48 harm: missing file in seg_0000000002.jss
finish: repair by salvage; harmful repair
