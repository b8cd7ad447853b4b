life document
seed 6250299
operator verify
1 change: created
2 transaction
5 close
6 backup: backup verified
7 harm: zeroed sector in shop
21 backup
24 repair: salvaged; filled
29 backup: backup verified
finish
