life queue
seed 950074
operator repair
shows repair by fill
0 cancel
1 enqueue
2 hours pass
3 enqueue
4 end a run
5 stop
6 operator
7 time passes
8 end a run
9 end a run
10 harm: unreadable sector in 00000000000000000001.tay
11 operator: repair by salvage; harmful repair
12 end a run
13 end a run
14 operator
15 enqueue
16 disk
17 worker dies
18 end a run
19 backup: good backup
20 end a run
21 time passes
22 retry
23 operator
24 end a run
25 operator
26 time passes
27 harm
28 backup: good backup
29 end a run
30 cancel
31 end a run
32 enqueue
33 operator
34 enqueue
35 end a run
36 time passes
37 harm: unreadable sector in 00000000000000000001.tay
38 retry
39 backup
40 end a run
41 cancel
42 enqueue
43 harm: unreadable sector in 00000000000000000001.tay
44 backup
45 end a run
46 enqueue
47 harm
48 end a run
49 end a run
50 time passes
51 compact: failed compaction
52 enqueue
53 rotate
54 backup
55 enqueue
56 end a run
57 end a run
58 enqueue
59 operator: repair by salvage; harmful repair
60 end a run
61 time passes
62 cancel
63 end a run
64 end a run
65 end a run
66 end a run
67 harm: zeroed sector in 00000000000000000002.tay
68 worker dies
69 enqueue
70 cancel
71 operator: repair by salvage; harmful repair
72 enqueue
73 end a run
74 operator
75 enqueue
76 harm: zeroed sector in 00000000000000000002.tay
77 end a run
78 enqueue
79 end a run
80 time passes
81 crash: power failure
82 rotate
83 compact
84 retry
85 enqueue
86 end a run
87 enqueue
88 harm: emptied file in 00000000000000000002.tay
89 end a run
90 enqueue
91 enqueue
92 time passes
93 harm
94 crash
95 end a run
96 end a run
97 retry
98 enqueue
99 end a run
100 end a run
101 policy
102 operator: kill; interrupted repair; repair by salvage; harmful repair; repair by salvage; harmful repair
103 end a run
104 compact: compaction
105 time passes
106 enqueue
107 retry
108 enqueue
109 cancel
110 operator: restore
111 enqueue
112 operator: restore
113 rotate
114 end a run
115 operator
116 operator
117 worker dies
118 enqueue
119 time passes
120 enqueue
121 backup: pruning
122 backup: good backup
123 end a run
124 end a run
125 operator
126 release held jobs
127 disk
128 operator: repair on a full disk; restore
129 harm: unreadable sector in .varve-errors
130 disk
131 operator: repair on a full disk; repair by salvage; harmful repair
132 end a run
133 backup: pruning
134 release held jobs
135 operator
136 disk
137 harm: zeroed sector in 00000000000000000002.tay
138 worker dies
139 end a run
140 operator: repair on a full disk; repair by fill; harmless repair
141 release held jobs
142 time passes
143 harm: missing file in 00000000000000000002.tay
144 enqueue
145 retry
146 end a run
147 time passes
148 operator
149 operator
150 rotate
151 end a run
152 time passes
153 policy
154 harm: zeroed sector in 00000000000000000001.tay
155 operator: repair by fill; harmful repair
156 retry
157 end a run
158 stop
159 enqueue
160 end a run
161 end a run
162 disk
163 retry
164 end a run
165 backup
166 end a run
167 policy
168 enqueue
169 end a run
170 end a run
171 worker dies
172 operator
173 harm: zeroed sector in 00000000000000000003.tay
174 end a run
175 time passes
176 harm: flipped bit in 00000000000000000001.tay
177 harm
178 retry
179 release held jobs
180 disk
181 end a run
182 crash: kill
183 stop
184 backup
185 enqueue
186 end a run
187 harm
188 end a run
189 end a run
190 end a run
191 time passes
192 end a run
193 operator: repair by fill; harmful repair
194 end a run
195 crash: kill
196 time passes
197 time passes
198 backup: pruning
199 backup: good backup
finish
