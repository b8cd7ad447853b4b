life saved-document
seed 124374872
operator repair
shows limit: two mishaps
0 change: created
2 close
9 change
10 backup: backup verified
11 transaction
12 flush
26 refresh
54 change
58 crash: power failure
59 harm: zeroed sector in shop
60 harm: unreadable sector in shop
61 purge
62 repair: repair by salvage; harmful repair
63 sync
80 transaction
81 backup: backup held
82 backup: backup verified
89 harm: missing file in shop
90 change: created
91 change
92 disk
93 transaction
94 inspect
95 crash: kill
96 refresh
97 disk
98 harm: zeroed sector in shop
99 refresh
100 flush: went back
101 change
102 flush
103 refresh
104 harm: zeroed sector in shop
105 refresh
106 compact
107 change
108 repair: consent to unproven data; repair by fill; harmful repair
finish
