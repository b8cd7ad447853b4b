life queue with terms
seed 201717278
operator repair
0 rotate
1 disk
2 rotate
3 enqueue
4 disk
5 end a run
6 enqueue
7 cancel
8 end a run
9 cancel
10 enqueue
11 enqueue
12 policy
13 end a run
14 end a run
15 crash: kill
16 time passes
17 hours pass
18 enqueue
19 end a run
20 backup
21 end a run
22 harm: overwritten sector in 00000000000000000001.tay
23 retry
24 end a run
25 backup
26 enqueue
27 harm: zeroed sector in 00000000000000000001.tay
28 operator: repair on a full disk; repair by salvage; harmful repair
29 end a run
30 end a run
31 backup: good backup
32 time passes
33 time passes
34 end a run
35 end a run
36 end a run
37 backup: good backup
38 end a run
39 enqueue
40 end a run
41 hours pass
42 end a run
43 end a run
44 disk
45 worker dies
46 harm: missing file in 00000000000000000001.tay
47 end a run
48 backup
49 enqueue
50 operator: consent to unproven data; repair by fill; harmful repair
51 end a run
52 backup: pruning
53 end a run
54 time passes
55 enqueue
56 harm: overwritten sector in 00000000000000000001.tay
57 harm: unreadable sector in CURRENT
58 retry
59 end a run
60 enqueue
61 retry
62 release held jobs
63 time passes
64 harm
65 backup
66 time passes
67 policy
68 time passes
69 end a run
70 enqueue
71 enqueue
72 operator: repair by fill; harmless repair
73 end a run
74 end a run
75 hours pass
76 end a run
77 cancel
78 compact: compaction
79 end a run
80 compact: compaction
81 end a run
82 time passes
83 time passes
84 disk
85 enqueue
86 end a run
87 harm: flipped bit in 00000000000000000002.tay
88 release held jobs
89 operator: repair on a full disk; repair by salvage; harmful repair
90 end a run
91 backup: pruning
92 operator
93 backup: good backup
94 harm: missing file in 00000000000000000001.tay
95 end a run
96 end a run
97 cancel
98 operator: repair by fill; harmless repair
99 backup: pruning
100 cancel
101 time passes
102 time passes
103 enqueue
104 operator
105 enqueue
106 enqueue
107 operator
108 crash: failed compaction; kill
109 end a run
110 time passes
111 backup: pruning
112 enqueue
113 time passes
114 stop
115 enqueue
116 harm: flipped bit in 00000000000000000002.tay
117 enqueue
118 harm: zeroed sector in 00000000000000000002.tay
119 harm
120 backup: pruning
121 time passes
122 end a run
123 enqueue
124 harm
125 operator
126 end a run
127 end a run
128 end a run
129 enqueue
130 end a run
131 time passes
132 compact: compaction
133 enqueue
134 end a run
135 enqueue
136 time passes
137 backup: pruning
138 rotate
139 backup: pruning
140 backup: pruning
141 enqueue
142 cancel
143 enqueue
144 stop
145 operator
146 end a run
147 harm: emptied file in 00000000000000000001.tay
148 end a run
149 enqueue
150 end a run
151 policy
152 enqueue
153 policy
154 time passes
155 end a run
156 enqueue
157 end a run
158 rotate
159 end a run
160 operator: kill; interrupted repair; repair by salvage; harmful repair; repair by salvage; harmful repair
161 end a run
162 operator
163 backup: pruning
164 enqueue
165 hours pass
166 harm: overwritten sector in 00000000000000000002.tay
167 crash: kill
168 harm
169 operator: repair by salvage; harmful repair
170 end a run
171 operator
172 release held jobs
173 compact: compaction
174 end a run
175 retry
finish: power failure; interrupted repair; restore
