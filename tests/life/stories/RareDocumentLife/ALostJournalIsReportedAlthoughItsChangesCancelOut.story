life saved-document
seed 119980046
operator repair
shows lost the journal of a backup
89 harm: created; shortened file in shop
93 purge: went back
109 change
110 flush
112 change
114 backup: backup verified
115 change
116 close
117 harm: zeroed sector in shop
119 flush
120 repair
finish
