life queue
seed 15
operator verify
shows known failure: missing file ends policies
49 policy
108 harm: missing file in .varve-policies
finish
