life document
seed 143624920
operator repair
3 change: created
10 change
20 change
21 change
23 change
26 purge
28 change
30 transaction
31 change
33 change
34 backup: backup verified
35 harm: zeroed sector in shop
36 backup: backup held
39 repair
41 backup: backup verified
finish
