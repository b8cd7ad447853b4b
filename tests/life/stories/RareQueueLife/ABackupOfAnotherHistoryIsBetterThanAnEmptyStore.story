life queue
seed 32000422
operator repair
shows repair by restore
shows limit: cut end of a queue
0 crash: power failure
1 end a run
2 end a run
3 time passes
4 end a run
6 operator
7 operator
8 operator
10 enqueue
11 end a run
12 crash: power failure
13 end a run
14 end a run
15 enqueue
16 policy
17 enqueue
18 enqueue
19 end a run
20 end a run
21 backup: good backup
22 enqueue
23 operator
24 backup: good backup
25 enqueue
26 end a run
28 cancel
29 harm: emptied file in .varve-errors
31 enqueue
32 enqueue
35 harm: unreadable sector in .varve-policies
36 retry
37 end a run
38 policy
39 stop
40 end a run
41 end a run
42 enqueue
43 retry
44 operator
45 time passes
46 end a run
47 operator
48 enqueue
49 enqueue
50 enqueue
51 enqueue
52 operator
53 harm: flipped bit in 00000000000000000001.tay
55 worker dies
56 enqueue
57 end a run
58 end a run
59 end a run
60 policy
61 crash: power failure
62 backup
63 policy
65 policy
66 end a run
67 enqueue
68 end a run
69 enqueue
70 time passes
71 worker dies
72 operator: repair by salvage; harmful repair
73 disk
74 operator
75 harm
76 backup
77 end a run
78 rotate
79 enqueue
80 harm: emptied file in 00000000000000000001.tay
81 operator: repair on a full disk; repair by salvage; harmful repair
82 crash: kill
83 end a run
84 harm: missing file in 00000000000000000001.tay
85 end a run
86 hours pass
87 end a run
88 enqueue
89 cancel
90 time passes
91 time passes
92 end a run
93 enqueue
94 harm
95 end a run
96 release held jobs
97 enqueue
98 end a run
99 backup
100 enqueue
101 backup
102 enqueue
103 operator: repair by salvage; harmful repair
104 time passes
105 disk
108 crash: power failure
109 backup: good backup
110 end a run
111 disk
113 enqueue
114 operator
115 end a run
116 enqueue
117 enqueue
118 end a run
119 end a run
120 enqueue
121 end a run
122 end a run
123 end a run
124 operator: restore
127 enqueue
128 harm: zeroed sector in 00000000000000000001.tay
129 enqueue
130 end a run
131 end a run
132 rotate
133 policy
134 end a run
135 hours pass
136 cancel
137 end a run
138 enqueue
139 enqueue
141 disk
142 end a run
143 harm: missing file in 00000000000000000001.tay
144 retry
145 enqueue
146 end a run
147 enqueue
148 end a run
149 release held jobs
151 end a run
152 crash
153 end a run
154 enqueue
155 disk
156 retry
157 end a run
158 time passes
159 end a run
160 stop
161 backup
163 enqueue
165 enqueue
168 enqueue
169 end a run
170 cancel
171 rotate
172 policy
173 retry
174 end a run
175 time passes
176 end a run
177 time passes
178 end a run
179 time passes
180 rotate
181 time passes
182 hours pass
183 end a run
184 backup
185 worker dies
186 operator: kill; interrupted repair; repair by salvage; harmful repair; repair by salvage; harmful repair
187 crash: power failure
188 enqueue
189 harm: overwritten sector in 00000000000000000001.tay
190 operator: consent to discard; consent to unproven data; repair by restore; harmful repair; restore
191 stop
192 end a run
193 operator
194 end a run
195 stop
196 harm: emptied file in 00000000000000000001.tay
197 time passes
198 enqueue
199 disk
finish: kill; interrupted repair; repair by salvage; harmful repair; repair by salvage; harmful repair
