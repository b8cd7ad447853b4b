life document
seed 204263549
operator repair
113 harm: created; overwritten sector in shop
119 close
124 change
126 repair
127 change
128 change
130 backup: backup verified
133 crash: power failure
134 harm: zeroed sector in shop
finish: repair by fill; harmful repair
