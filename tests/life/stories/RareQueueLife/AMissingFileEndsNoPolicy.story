life queue
seed 15
operator verify
49 policy
108 harm: missing file in .varve-policies
finish
