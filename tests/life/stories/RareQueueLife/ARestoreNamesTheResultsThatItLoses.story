life queue with terms
seed 200676262
operator repair
3 end a run
4 enqueue
5 disk
6 harm: missing file in MANIFEST
7 crash: power failure
8 operator: repair by salvage; harmful repair
9 end a run
10 end a run
11 enqueue
48 retry
49 end a run
50 release held jobs
51 cancel
52 compact: compaction
53 enqueue
54 backup: good backup
55 time passes
56 end a run
63 enqueue
64 harm: zeroed sector in 00000000000000000001.tay
65 operator: repair by salvage; harmful repair
78 operator
79 end a run
80 release held jobs
81 enqueue
82 backup: good backup
83 crash: power failure
84 backup: good backup
85 retry
86 enqueue
87 end a run
88 operator: restore
89 disk
96 cancel
97 operator: repair on a full disk; restore
1010 release held jobs
98 worker dies
99 harm: flipped bit in 00000000000000000002.tay
100 operator: repair by fill; harmless repair
101 enqueue
102 operator: power failure; interrupted repair; restore
finish
