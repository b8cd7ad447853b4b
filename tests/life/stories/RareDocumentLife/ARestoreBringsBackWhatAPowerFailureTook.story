life document
seed 38028934
operator repair
8 backup: created; backup verified
17 crash: power failure
18 harm: zeroed sector in shop
finish: consent to unproven data; repair by restore; harmful repair

life document
seed 38029066
operator repair
12 change: created
14 harm: unreadable sector in shop
22 repair: repair by salvage; harmful repair
23 backup: backup verified
40 backup: backup verified
41 backup: backup verified
86 transaction
87 backup: backup verified
89 disk
90 crash: power failure
92 sync
93 harm: overwritten sector in shop
finish: consent to unproven data; repair by restore; harmful repair

life document
seed 143625157
operator repair
97 crash: created; power failure
99 harm: zeroed sector in shop
105 transaction
106 backup: backup verified
109 crash: power failure
112 crash: kill
finish: consent to unproven data; repair by restore; harmful repair
