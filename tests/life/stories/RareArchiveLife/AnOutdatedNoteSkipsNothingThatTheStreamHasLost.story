life archive without readers
seed 204264086
operator repair
4 backup: good backup
5 record
6 record
7 seal
8 record
12 outage
13 record
17 seal
18 record
20 seal
21 record
22 outage
25 outage
27 compact
28 recover
29 harm: unreadable sector in varve-record.json
31 outage
34 repair: repair by fill; harmless repair
38 record
finish
