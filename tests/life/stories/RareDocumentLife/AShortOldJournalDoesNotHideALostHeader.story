life document
seed 143625208
operator repair
2 crash: created; power failure
3 crash: kill
4 disk
9 change
10 harm: zeroed sector in shop
11 repair
12 change
13 flush
20 change
21 sync
22 transaction
23 change
25 close
27 crash: power failure
29 transaction
30 change
33 transaction
34 change
36 harm: unreadable sector in shop
37 change
38 repair: repair by salvage; harmful repair
43 crash: power failure
44 harm: zeroed sector in shop
finish: repair by salvage; harmful repair
