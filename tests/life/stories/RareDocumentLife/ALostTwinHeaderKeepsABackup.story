life saved-document
seed 124375021
operator repair
shows known failure: lost twin header
52 crash: created; kill
55 transaction
56 harm: zeroed sector in shop
57 repair: repair by salvage; harmful repair
59 backup: backup verified
60 harm: zeroed sector in shop
61 change
79 backup: backup held
86 repair
88 backup: backup verified
finish
