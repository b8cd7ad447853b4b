life queue
seed 6250370
operator repair
shows limit: two mishaps
21 stop
22 harm: flipped bit in 00000000000000000001.tay
26 backup
38 harm: zeroed sector in STORE
48 operator: repair by salvage; harmless repair
52 backup: good backup
finish
