life queue with terms
seed 6250236
operator verify
16 enqueue
18 crash: power failure
19 harm: zeroed sector in .varve-terms
finish
