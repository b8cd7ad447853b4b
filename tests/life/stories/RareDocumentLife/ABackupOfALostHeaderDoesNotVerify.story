life saved-document
seed 186728937
operator verify
19 change: created
23 change
24 change
28 change
33 purge
36 transaction
38 backup: backup verified
39 harm: overwritten sector in shop
40 backup
43 repair: salvaged; filled
62 backup: backup verified
finish
