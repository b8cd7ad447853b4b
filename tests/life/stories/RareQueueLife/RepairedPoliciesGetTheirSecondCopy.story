life queue
seed 38028847
operator repair
0 policy
1 harm: missing file in STORE
2 end a run
3 enqueue
4 end a run
5 backup
6 cancel
7 release held jobs
8 harm
9 release held jobs
10 end a run
11 operator: repair by salvage; harmless repair
12 retry
13 operator
14 hours pass
15 end a run
16 end a run
17 end a run
18 time passes
19 end a run
20 harm: missing file in 00000000000000000001.tay
21 compact
22 harm
23 compact
24 operator: repair by salvage; harmful repair
25 end a run
26 harm: unreadable sector in 00000000000000000001.tay
27 backup
28 enqueue
29 operator: repair by salvage; harmful repair
30 time passes
31 time passes
32 enqueue
33 harm: unreadable sector in .varve-policies
34 enqueue
35 disk
36 disk
37 enqueue
38 end a run
39 backup
60 end a run
61 operator: repair by salvage; harmful repair
62 time passes
63 enqueue
64 operator
65 enqueue
66 cancel
67 end a run
68 backup: good backup
69 rotate
70 cancel
71 end a run
72 crash: kill
73 enqueue
74 operator
75 operator
76 time passes
77 end a run
78 end a run
79 release held jobs
80 compact
81 enqueue
82 enqueue
83 enqueue
84 disk
85 retry
86 operator: repair on a full disk; restore
1000 release held jobs
87 worker dies
88 end a run
89 operator
90 retry
91 harm: zeroed sector in 00000000000000000001.tay
92 stop
93 release held jobs
94 operator: kill; interrupted repair; repair by fill; harmless repair; repair by fill; harmless repair
95 enqueue
96 enqueue
97 end a run
98 enqueue
99 enqueue
100 operator
101 end a run
102 enqueue
103 hours pass
104 enqueue
105 enqueue
106 stop
107 enqueue
108 operator
109 time passes
110 harm: emptied file in 00000000000000000001.tay
111 time passes
112 worker dies
113 harm
114 crash
115 worker dies
116 enqueue
117 enqueue
118 harm
119 disk
120 retry
121 end a run
122 policy
123 crash
124 operator: repair on a full disk; repair by salvage; harmful repair
125 enqueue
126 end a run
127 harm: zeroed sector in 00000000000000000001.tay
128 time passes
129 operator: consent to unproven data; repair by fill; harmful repair
130 crash: power failure
131 backup: good backup
132 enqueue
133 compact
134 end a run
135 time passes
136 enqueue
137 crash: power failure
138 disk
139 end a run
160 harm: missing file in .varve-policies
161 end a run
finish
