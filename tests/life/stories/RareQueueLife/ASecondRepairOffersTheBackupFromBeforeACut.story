life queue
seed 6250255
operator repair
shows limit: two mishaps
12 enqueue
13 backup: good backup
17 harm: shortened file in 00000000000000000001.tay
18 backup: good backup
61 operator: consent to unproven data; repair by fill; harmful repair
63 harm: missing file in 00000000000000000001.tay
finish: consent to discard; repair by restore; harmful repair; restore
