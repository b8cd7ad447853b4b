life queue
seed 182741876
operator repair
9 crash: power failure
14 enqueue
21 harm: flipped bit in STORE-V2
22 worker dies
23 harm
39 operator: repair by salvage; harmless repair
40 release held jobs
41 operator
45 harm: missing file in .varve-policies
46 harm
47 policy
finish
