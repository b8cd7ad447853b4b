life queue
seed 74
operator repair
shows jobs recovered
0 enqueue
1 retry
2 disk
3 operator
4 stop
5 harm: overwritten sector in 00000000000000000001.tay
6 disk
7 crash
8 operator: repair by salvage; harmful repair
9 enqueue
10 rotate
11 enqueue
12 operator
13 backup: good backup
14 disk
15 enqueue
16 worker dies
17 backup
18 enqueue
19 time passes
20 end a run
21 enqueue
22 operator
23 retry
24 disk
25 backup: good backup
26 time passes
27 disk
28 time passes
29 enqueue
30 disk
31 hours pass
32 time passes
33 operator
34 backup
35 backup
36 crash: power failure
37 operator
38 disk
39 stop
40 operator
41 enqueue
42 end a run
43 end a run
44 end a run
45 worker dies
46 enqueue
47 enqueue
48 crash: kill
49 backup: pruning
50 operator: restore
51 time passes
52 time passes
53 end a run
54 enqueue
55 end a run
56 time passes
57 enqueue
58 backup: pruning
59 retry
60 end a run
61 time passes
62 retry
63 operator
64 release held jobs
65 crash: power failure
66 operator
67 operator
68 backup: pruning
69 disk
70 time passes
71 enqueue
72 harm: flipped bit in 00000000000000000003.tay
73 operator: repair by fill; harmless repair
74 end a run
75 enqueue
76 end a run
77 enqueue
78 retry
79 worker dies
80 operator
81 harm: shortened file in 00000000000000000001.tay
82 compact: failed compaction
83 harm
84 enqueue
85 enqueue
86 enqueue
87 end a run
88 enqueue
89 enqueue
90 harm
91 operator: repair by salvage; harmful repair
92 worker dies
93 end a run
94 time passes
95 disk
96 end a run
97 policy
98 end a run
99 end a run
100 end a run
101 stop
102 end a run
103 end a run
104 hours pass
105 end a run
106 rotate
107 end a run
108 cancel
109 operator
110 harm: flipped bit in 00000000000000000002.tay
111 time passes
112 policy
113 end a run
114 end a run
115 end a run
116 operator: kill; repair by salvage; harmful repair; repair by salvage; harmful repair
117 operator
118 crash: power failure
119 end a run
120 backup: pruning
121 policy
122 enqueue
123 end a run
124 backup: good backup
125 end a run
126 time passes
127 harm
128 harm: missing file in MANIFEST
129 end a run
130 end a run
131 end a run
132 cancel
133 enqueue
134 harm: zeroed sector in 00000000000000000002.tay
135 harm
136 end a run
137 release held jobs
138 end a run
139 release held jobs
140 end a run
141 end a run
142 enqueue
143 enqueue
144 end a run
145 crash: failed compaction; power failure
146 cancel
147 crash
148 enqueue
149 end a run
150 crash
151 backup
152 retry
153 operator: power failure; interrupted repair; repair by salvage; harmful repair; repair by salvage; harmful repair
154 release held jobs
155 enqueue
156 end a run
157 end a run
158 hours pass
159 enqueue
160 retry
161 operator: kill; interrupted repair; restore
162 end a run
163 backup: pruning
164 end a run
165 enqueue
166 end a run
167 enqueue
168 harm: missing file in 00000000000000000001.tay
169 retry
170 operator: repair by fill; harmless repair
171 harm: unreadable sector in 00000000000000000001.tay
172 operator: repair by salvage; harmful repair
173 operator
174 enqueue
175 time passes
176 crash: power failure
177 enqueue
178 cancel
179 harm: unreadable sector in 00000000000000000002.tay
180 operator: repair by salvage; harmful repair
181 backup: good backup
182 compact: compaction
183 operator
184 end a run
185 end a run
186 operator
187 end a run
188 end a run
189 end a run
190 operator
191 stop
192 crash: kill
193 harm: overwritten sector in 00000000000000000001.tay
194 operator: repair by fill; harmful repair; jobs recovered
195 enqueue
196 time passes
197 backup: good backup
198 enqueue
199 operator
finish
