life queue with terms
seed 119979928
operator repair
57 enqueue
63 crash: compaction; power failure
66 enqueue
67 harm: overwritten sector in 00000000000000000001.tay
69 harm: emptied file in CURRENT
finish: repair by salvage; harmful repair
