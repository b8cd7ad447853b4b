life document
seed 143624605
operator repair
2 flush: created
4 harm: zeroed sector in shop
22 repair: repair by salvage; harmless repair
24 disk
28 harm: shortened file in shop
finish
