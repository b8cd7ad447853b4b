life document
seed 211628663
operator repair
shows limit: reader of a damaged journal
27 harm: created; shortened file in shop
40 repair: given up; created
42 change
48 transaction
49 refresh
50 change
51 change
52 harm: overwritten sector in shop
53 repair
54 refresh
finish
