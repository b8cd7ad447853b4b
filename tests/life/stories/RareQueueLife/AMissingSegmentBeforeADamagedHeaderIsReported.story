life queue with terms
seed 201717426
operator verify
41 enqueue
42 crash: power failure
43 enqueue
44 harm: overwritten sector in 00000000000000000001.tay
52 operator: salvage --renumber; salvage
54 end a run
55 rotate
56 harm: overwritten sector in 00000000000000000003.tay
74 harm: missing file in 00000000000000000002.tay
finish: salvage
