life queue with terms
seed 6250378
operator repair
84 enqueue
137 backup: good backup
151 crash: compaction; power failure
152 enqueue
157 harm: shortened file in 00000000000000000002.tay
161 operator: repair by salvage; harmful repair
finish: power failure; interrupted repair; restore
