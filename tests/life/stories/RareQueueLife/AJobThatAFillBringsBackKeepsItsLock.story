life queue with terms
seed 6250038
operator verify
28 backup: good backup
29 enqueue
47 backup: good backup
63 operator: restore
94 harm: missing file in 00000000000000000001.tay
finish: salvage --fill-unproven; salvage; power failure; interrupted repair
