life queue
seed 6250298
operator repair
59 policy
64 enqueue
66 end a run
67 harm: shortened file in MANIFEST
69 enqueue
71 operator: repair by salvage; harmful repair
74 backup: good backup
76 time passes
78 backup: good backup
80 crash: power failure
82 enqueue
83 backup: pruning
84 crash: power failure
85 disk
89 end a run
90 harm: missing file in 00000000000000000003.tay
91 release held jobs
101 time passes
102 end a run
103 end a run
104 cancel
105 enqueue
106 backup
finish
