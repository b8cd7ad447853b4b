life queue
seed 33000299
operator repair
shows compaction
0 time passes
1 disk
2 release held jobs
3 end a run
4 end a run
5 end a run
6 policy
7 retry
8 operator
9 enqueue
10 harm: missing file in 00000000000000000001.tay
11 worker dies
12 enqueue
13 end a run
14 end a run
15 backup
16 end a run
17 backup
18 crash
19 hours pass
20 enqueue
21 crash
22 end a run
23 disk
24 harm
25 end a run
26 operator: repair by salvage; harmful repair
27 end a run
28 enqueue
29 release held jobs
30 operator
31 end a run
32 end a run
33 end a run
34 enqueue
35 enqueue
36 stop
37 harm: zeroed sector in MANIFEST
38 end a run
39 end a run
40 enqueue
41 retry
42 operator: repair by salvage; harmful repair
43 end a run
44 retry
45 operator
46 worker dies
47 end a run
48 cancel
49 end a run
50 end a run
51 crash: compaction; kill
52 release held jobs
53 operator
54 end a run
55 release held jobs
56 harm: flipped bit in 00000000000000000002.tay
57 backup
58 harm
59 enqueue
60 harm: missing file in CURRENT
61 operator: repair by salvage; harmless repair
62 operator
63 enqueue
64 retry
65 policy
66 disk
67 time passes
68 enqueue
69 operator
70 time passes
71 operator
72 end a run
73 crash: compaction; power failure
74 backup: good backup
75 enqueue
76 worker dies
77 time passes
78 backup: good backup
79 enqueue
80 backup: pruning
81 backup: pruning
82 end a run
83 enqueue
84 time passes
85 enqueue
86 enqueue
87 operator
88 enqueue
89 end a run
90 release held jobs
91 compact: compaction
92 operator
93 release held jobs
94 retry
95 backup: pruning
96 backup: pruning
97 end a run
98 retry
99 end a run
100 operator
101 end a run
102 retry
103 rotate
104 cancel
105 end a run
106 end a run
107 operator
108 enqueue
109 cancel
110 end a run
111 rotate
112 enqueue
113 operator
114 end a run
115 end a run
116 enqueue
117 time passes
118 operator
119 end a run
120 enqueue
121 end a run
122 end a run
123 enqueue
124 crash: kill
125 operator
126 end a run
127 time passes
128 retry
129 enqueue
130 enqueue
131 stop
132 rotate
133 retry
134 operator: restore
135 enqueue
136 end a run
137 retry
138 operator
139 operator
140 disk
141 end a run
142 end a run
143 hours pass
144 enqueue
145 retry
146 time passes
147 backup: pruning
148 enqueue
149 rotate
150 backup: pruning
151 retry
152 end a run
153 retry
154 end a run
155 enqueue
156 release held jobs
157 enqueue
158 compact: compaction
159 cancel
160 end a run
161 enqueue
162 retry
163 crash: failed compaction; power failure
164 policy
165 enqueue
166 operator
167 end a run
168 time passes
169 time passes
170 end a run
171 end a run
172 disk
173 retry
174 operator
175 end a run
176 end a run
177 time passes
178 operator
179 harm: shortened file in 00000000000000000002.tay
180 stop
181 enqueue
182 harm
183 retry
184 cancel
185 backup: pruning
186 retry
187 operator
188 retry
189 retry
190 crash: power failure
191 stop
192 disk
193 worker dies
194 harm: shortened file in 00000000000000000002.tay
195 time passes
196 end a run
197 backup
198 end a run
199 policy
finish: consent to unproven data; repair by fill; harmful repair
