life saved-document
seed 201717693
operator verify
45 transaction: created
46 crash: power failure
48 crash: kill
50 backup: backup verified
51 change
52 change
54 sync
56 close
58 crash: kill
60 backup: backup verified
74 crash: power failure
finish
