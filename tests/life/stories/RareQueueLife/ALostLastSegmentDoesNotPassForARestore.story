life queue
seed 60000136
operator repair
shows lost end found by a backup
0 harm: shortened file in STORE
3 end a run
4 policy
5 time passes
6 operator: repair by salvage; harmless repair
7 operator
8 end a run
9 time passes
10 policy
11 crash: power failure
12 enqueue
13 disk
16 crash: kill
17 end a run
18 enqueue
19 stop
20 operator
21 crash: kill
22 retry
23 end a run
25 time passes
26 enqueue
27 end a run
28 end a run
29 enqueue
30 operator
31 enqueue
32 harm: missing file in 00000000000000000001.tay
33 operator: repair on a full disk; repair by salvage; harmful repair
34 harm: emptied file in 00000000000000000001.tay
35 disk
36 end a run
37 end a run
38 crash: power failure
39 time passes
40 backup
41 cancel
42 end a run
43 end a run
44 retry
45 end a run
47 end a run
48 end a run
49 end a run
50 disk
51 end a run
52 stop
53 operator: repair by salvage; harmful repair
54 rotate
55 enqueue
56 end a run
57 end a run
59 end a run
61 backup: good backup
62 rotate
63 end a run
64 operator: kill; interrupted repair; restore
65 enqueue
66 enqueue
67 disk
68 end a run
69 operator
70 operator
71 disk
72 operator
73 harm: missing file in 00000000000000000001.tay
74 stop
75 end a run
76 time passes
78 backup
79 end a run
80 retry
82 enqueue
83 rotate
84 end a run
85 time passes
86 end a run
87 end a run
88 crash
89 end a run
90 cancel
91 operator: repair by salvage; harmful repair
92 end a run
93 enqueue
94 end a run
96 stop
97 cancel
99 end a run
100 rotate
101 end a run
102 end a run
103 backup: good backup
104 enqueue
105 enqueue
106 time passes
107 policy
108 enqueue
109 harm: flipped bit in STORE
110 operator: repair by fill; harmless repair
111 enqueue
112 backup: good backup
113 operator
114 worker dies
115 operator
116 end a run
117 enqueue
118 disk
119 operator
120 end a run
121 policy
122 end a run
123 backup
124 enqueue
125 hours pass
126 time passes
127 enqueue
128 enqueue
129 operator
130 rotate
131 crash: power failure
132 rotate
1025 harm: unreadable sector in 00000000000000000002.tay
134 end a run
135 backup
136 end a run
137 enqueue
139 backup
140 enqueue
141 time passes
142 end a run
143 disk
144 end a run
145 enqueue
146 enqueue
147 enqueue
1175 harm: missing file in 00000000000000000002.tay
149 operator: consent to unproven data; repair by fill; harmful repair
150 worker dies
151 operator
152 end a run
153 operator
155 end a run
156 end a run
157 end a run
158 enqueue
160 enqueue
161 worker dies
162 harm: missing file in 00000000000000000002.tay
163 end a run
164 end a run
165 end a run
166 operator: consent to unproven data; repair by fill; harmful repair
167 crash: power failure
168 time passes
169 release held jobs
170 operator: repair by salvage; harmful repair
171 end a run
172 policy
173 enqueue
174 end a run
175 worker dies
176 rotate
177 retry
178 end a run
179 enqueue
180 operator
181 operator
182 crash: kill
183 operator
184 end a run
185 enqueue
186 stop
187 stop
188 end a run
189 end a run
190 enqueue
191 time passes
193 time passes
195 operator
196 enqueue
197 operator
198 crash: kill
199 enqueue
finish
