life queue
seed 143624697
operator verify
6 rotate
7 enqueue
8 enqueue
9 end a run
10 end a run
11 worker dies
12 disk
26 release held jobs
27 end a run
28 harm: overwritten sector in 00000000000000000001.tay
29 retry
30 time passes
43 operator: salvage --renumber; salvage; power failure; interrupted repair
44 release held jobs
45 end a run
46 stop
47 harm: emptied file in 00000000000000000001.tay
48 operator: salvage
49 crash: power failure
50 end a run
51 harm
52 retry
53 release held jobs
54 operator
55 enqueue
56 end a run
57 enqueue
58 end a run
59 backup: good backup
60 backup: good backup
61 end a run
62 end a run
63 release held jobs
64 operator
65 end a run
66 harm: shortened file in 00000000000000000001.tay
67 enqueue
68 end a run
69 enqueue
70 harm
71 operator
72 enqueue
73 cancel
74 end a run
75 end a run
76 enqueue
77 end a run
78 end a run
79 end a run
80 enqueue
81 harm: shortened file in 00000000000000000001.tay
82 operator: salvage
83 operator
84 release held jobs
85 time passes
86 stop
87 end a run
88 disk
89 enqueue
90 end a run
91 retry
92 enqueue
93 time passes
94 stop
95 worker dies
96 release held jobs
97 compact: compaction
98 cancel
99 enqueue
100 policy
101 harm: shortened file in 00000000000000000001.tay
102 end a run
103 operator: salvage
finish
