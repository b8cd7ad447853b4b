life queue
seed 32000273
operator repair
shows repair by fill
0 end a run
1 enqueue
2 operator
3 end a run
4 harm: flipped bit in STORE
5 crash: power failure
6 enqueue
7 operator: repair by salvage; harmless repair
8 crash: power failure
9 retry
10 backup: good backup
11 time passes
12 retry
13 time passes
14 harm: missing file in 00000000000000000001.tay
15 backup
16 operator: repair by salvage; harmful repair
17 end a run
18 time passes
19 enqueue
21 time passes
22 crash: power failure
23 end a run
24 enqueue
25 harm: unreadable sector in 00000000000000000001.tay
26 end a run
27 operator: repair by salvage; harmful repair
28 operator
29 end a run
30 harm: missing file in 00000000000000000001.tay
32 enqueue
33 enqueue
34 operator: kill; interrupted repair; repair by salvage; harmful repair; repair by salvage; harmful repair
35 end a run
36 backup: good backup
37 end a run
38 hours pass
39 crash: power failure
40 stop
41 enqueue
42 time passes
43 end a run
44 backup: good backup
45 end a run
47 time passes
48 backup: pruning
49 end a run
50 harm: flipped bit in 00000000000000000001.tay
51 end a run
53 disk
54 end a run
56 operator: power failure; repair by fill; harmless repair; repair by fill; harmless repair
57 time passes
58 operator
60 policy
61 enqueue
63 retry
64 backup: pruning
65 end a run
66 disk
67 enqueue
68 enqueue
69 end a run
70 end a run
71 harm: zeroed sector in 00000000000000000001.tay
72 end a run
73 enqueue
74 end a run
75 operator: kill; repair by salvage; harmful repair; repair by salvage; harmful repair
76 hours pass
77 stop
78 compact
79 disk
80 enqueue
81 crash: power failure
82 crash: power failure
83 enqueue
84 end a run
85 harm: overwritten sector in .varve-policies
86 retry
87 operator: repair on a full disk; repair by salvage; harmful repair
88 end a run
89 cancel
90 time passes
91 end a run
92 disk
93 enqueue
94 end a run
95 worker dies
96 enqueue
97 enqueue
98 end a run
99 operator
100 end a run
101 end a run
102 end a run
103 end a run
104 time passes
105 operator: restore
106 end a run
109 harm: overwritten sector in 00000000000000000001.tay
110 operator: repair by fill; harmless repair
111 harm: flipped bit in 00000000000000000001.tay
112 end a run
113 backup
115 enqueue
116 operator: repair by fill; harmless repair
117 backup: pruning
118 policy
119 crash: power failure
120 end a run
121 end a run
122 operator
124 operator
125 stop
126 enqueue
127 end a run
128 enqueue
129 crash: power failure
130 enqueue
131 enqueue
132 end a run
133 end a run
134 end a run
135 end a run
136 end a run
137 enqueue
138 time passes
139 end a run
140 backup: good backup
141 enqueue
142 enqueue
143 end a run
144 harm: emptied file in 00000000000000000001.tay
145 operator: consent to unproven data; repair by fill; harmful repair
146 end a run
147 enqueue
148 harm: zeroed sector in 00000000000000000001.tay
149 time passes
150 operator: repair by salvage; harmful repair
151 operator
154 end a run
155 enqueue
156 operator
157 enqueue
158 time passes
159 enqueue
160 enqueue
161 operator
162 release held jobs
163 operator
165 stop
166 enqueue
167 backup: good backup
169 stop
170 end a run
171 disk
173 operator
174 retry
175 end a run
176 enqueue
177 harm: emptied file in 00000000000000000001.tay
178 end a run
179 disk
180 enqueue
181 crash
182 compact
183 end a run
184 operator: repair by salvage; harmful repair
186 operator
188 end a run
189 enqueue
190 time passes
191 harm: shortened file in .varve-errors
192 harm: flipped bit in 00000000000000000001.tay
193 end a run
194 end a run
195 stop
196 end a run
197 end a run
198 policy
199 end a run
finish: consent to discard; consent to unproven data; repair by restore; harmful repair; restore
