life queue
seed 204263626
operator repair
31 operator
32 enqueue
33 time passes
34 end a run
35 release held jobs
36 release held jobs
37 enqueue
38 hours pass
52 enqueue
53 retry
54 stop
55 rotate
56 time passes
57 disk
58 harm: shortened file in 00000000000000000002.tay
59 enqueue
60 policy
61 backup: good backup
62 end a run
63 end a run
64 release held jobs
65 enqueue
66 harm
67 backup: good backup
74 operator
75 harm: unreadable sector in 00000000000000000001.tay
76 crash: kill
77 enqueue
78 time passes
79 end a run
80 release held jobs
81 harm
82 operator: kill; interrupted repair; repair by fill; harmless repair; repair by fill; harmless repair
83 enqueue
84 release held jobs
85 end a run
86 harm: missing file in 00000000000000000002.tay
87 release held jobs
88 end a run
89 crash: kill
90 end a run
91 end a run
92 end a run
93 crash: power failure
94 release held jobs
95 end a run
96 enqueue
97 enqueue
98 compact: compaction
99 retry
100 enqueue
101 harm
102 end a run
103 harm
104 cancel
105 harm: flipped bit in 00000000000000000001.tay
106 enqueue
107 release held jobs
108 harm
109 harm
110 operator: repair by fill; harmful repair; jobs recovered
finish
