life queue
seed 186728435
operator repair
shows limit: two mishaps
0 backup: good backup
16 harm: unreadable sector in 00000000000000000001.tay
19 enqueue
28 backup
31 operator: power failure; interrupted repair; repair by restore; harmful repair; repair by restore; harmful repair; restore
finish
