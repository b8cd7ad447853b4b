life queue with terms
seed 186728792
operator repair
shows stopped run
6 harm: missing file in CURRENT
7 release held jobs
8 time passes
9 harm
10 end a run
11 time passes
12 retry
13 worker dies
14 crash: failed compaction; kill
15 end a run
16 end a run
17 worker dies
24 worker dies
25 operator: repair by salvage; harmless repair
26 end a run
27 enqueue
28 end a run
29 time passes
30 operator
31 enqueue
32 enqueue
33 end a run
34 time passes
35 policy
36 time passes
37 enqueue
38 end a run
39 harm: unreadable sector in 00000000000000000001.tay
40 enqueue
41 enqueue
42 end a run
43 harm: missing file in .varve-terms
44 end a run
45 disk
46 end a run
47 harm
48 enqueue
49 release held jobs
50 backup
51 backup
52 enqueue
53 enqueue
54 enqueue
55 retry
56 harm
57 enqueue
58 harm
59 operator: repair by salvage; harmful repair
60 end a run
61 end a run
62 end a run
63 end a run
64 harm: overwritten sector in 00000000000000000002.tay
65 end a run
66 harm
67 retry
68 enqueue
69 backup
70 worker dies
71 end a run
72 end a run
73 rotate
74 operator: repair by salvage; harmful repair
75 enqueue
76 harm: shortened file in 00000000000000000002.tay
77 end a run
78 enqueue
79 enqueue
80 end a run
81 cancel
82 harm
83 disk
84 crash: power failure
85 end a run
86 enqueue
87 enqueue
88 enqueue
89 release held jobs
90 enqueue
91 stop
92 end a run
93 backup: good backup
94 operator
95 end a run
96 hours pass
97 operator
98 retry
99 enqueue
100 end a run
101 policy
102 backup: good backup
103 operator
104 cancel
finish
