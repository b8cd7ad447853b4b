life queue
seed 32000414
operator repair
shows repair by restore
0 end a run
1 harm: overwritten sector in 00000000000000000001.tay
4 harm: flipped bit in STORE
5 operator: repair by salvage; harmless repair
6 crash: kill
7 backup: good backup
8 worker dies
9 rotate
10 enqueue
11 worker dies
12 time passes
14 retry
15 end a run
16 harm: emptied file in 00000000000000000001.tay
17 end a run
18 end a run
19 end a run
20 end a run
21 stop
22 end a run
23 time passes
24 end a run
25 end a run
26 end a run
27 time passes
28 end a run
29 enqueue
30 backup
31 operator: repair by restore; harmful repair; restore
32 operator
33 time passes
36 crash: kill
37 crash: power failure
38 enqueue
39 cancel
40 time passes
41 enqueue
42 harm: missing file in 00000000000000000001.tay
43 policy
44 enqueue
45 backup
46 enqueue
48 end a run
49 end a run
50 harm: missing file in .varve-policies
51 enqueue
52 end a run
53 enqueue
54 retry
55 enqueue
56 enqueue
57 end a run
58 stop
59 enqueue
60 end a run
61 enqueue
62 backup
63 time passes
64 rotate
65 worker dies
66 retry
68 operator: repair by restore; harmful repair; restore
69 end a run
70 end a run
71 enqueue
72 end a run
73 end a run
74 harm: missing file in 00000000000000000001.tay
75 end a run
77 time passes
78 harm
79 enqueue
80 end a run
81 worker dies
82 end a run
83 rotate
84 backup
85 enqueue
86 enqueue
87 operator: repair by salvage; harmful repair
88 operator
89 end a run
90 harm
91 end a run
93 end a run
94 time passes
95 harm: emptied file in 00000000000000000001.tay
97 hours pass
99 enqueue
100 enqueue
101 crash
102 end a run
103 release held jobs
104 policy
105 rotate
106 crash
107 end a run
108 policy
109 backup
110 end a run
111 backup
112 release held jobs
113 compact
114 time passes
116 retry
117 stop
118 end a run
119 operator: repair by salvage; harmful repair
120 end a run
121 end a run
122 worker dies
123 harm: zeroed sector in 00000000000000000001.tay
124 worker dies
125 stop
126 time passes
127 enqueue
128 retry
129 retry
131 end a run
132 compact
133 worker dies
134 enqueue
135 time passes
136 compact
137 rotate
138 end a run
139 time passes
140 enqueue
141 end a run
142 cancel
143 enqueue
144 policy
145 end a run
146 time passes
147 crash
148 enqueue
149 enqueue
150 end a run
151 end a run
152 end a run
155 end a run
156 operator: repair by salvage; harmless repair
157 worker dies
159 disk
160 end a run
162 operator
163 enqueue
165 end a run
166 operator
168 backup: good backup
169 end a run
170 enqueue
171 enqueue
172 enqueue
173 end a run
174 worker dies
175 time passes
176 crash: kill
177 enqueue
178 operator
179 end a run
180 harm: flipped bit in 00000000000000000001.tay
181 end a run
182 enqueue
183 enqueue
184 crash: kill
185 time passes
186 enqueue
188 end a run
189 backup
190 end a run
191 release held jobs
192 backup
193 cancel
194 compact
195 release held jobs
196 operator: repair by salvage; harmful repair
197 harm: zeroed sector in 00000000000000000001.tay
198 time passes
199 backup
finish: repair by salvage; harmful repair
