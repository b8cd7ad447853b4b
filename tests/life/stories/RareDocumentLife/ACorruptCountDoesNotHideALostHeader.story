life document
seed 38028902
operator repair
62 harm: created; missing file in shop
63 change: created
64 change
65 repair
67 change
70 change
73 crash: kill
74 change
85 harm: flipped bit in shop
86 close
93 harm: zeroed sector in shop
finish: repair by salvage; harmful repair
