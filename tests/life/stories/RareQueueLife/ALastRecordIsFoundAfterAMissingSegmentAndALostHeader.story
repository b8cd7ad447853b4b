life queue
seed 78000046
operator repair
shows repair by salvage
0 harm: zeroed sector in 00000000000000000001.tay
1 end a run
2 end a run
3 enqueue
4 time passes
5 hours pass
6 end a run
7 operator: repair by salvage; harmless repair
8 backup: good backup
9 harm: zeroed sector in 00000000000000000001.tay
10 backup
11 operator: power failure; interrupted repair; repair by salvage; harmful repair; repair by salvage; harmful repair
12 enqueue
13 retry
14 time passes
15 cancel
16 enqueue
17 time passes
18 end a run
19 disk
20 retry
21 disk
22 worker dies
23 hours pass
24 backup: good backup
25 operator
26 backup: good backup
27 harm: unreadable sector in CURRENT
28 enqueue
29 harm
30 worker dies
31 hours pass
32 end a run
33 enqueue
34 operator: repair by fill; harmless repair
35 operator
36 retry
37 enqueue
38 enqueue
39 harm: shortened file in 00000000000000000001.tay
40 end a run
41 cancel
42 release held jobs
43 backup: pruning
44 harm
45 enqueue
46 end a run
47 operator
48 enqueue
49 end a run
50 harm: overwritten sector in 00000000000000000001.tay
51 time passes
52 operator: repair by salvage; harmful repair
53 harm: overwritten sector in 00000000000000000002.tay
54 compact: compaction
55 end a run
56 stop
57 end a run
58 end a run
59 end a run
60 harm
61 retry
62 worker dies
63 enqueue
64 enqueue
65 end a run
66 enqueue
67 end a run
68 end a run
69 end a run
70 release held jobs
71 operator
72 retry
73 end a run
74 disk
75 worker dies
76 end a run
77 enqueue
78 harm: unreadable sector in 00000000000000000001.tay
79 harm
80 crash: power failure
81 time passes
82 time passes
83 backup
84 backup
85 enqueue
86 rotate
87 end a run
88 enqueue
89 end a run
90 harm
91 worker dies
92 end a run
93 end a run
94 end a run
95 retry
96 backup
97 enqueue
98 enqueue
99 backup
100 enqueue
101 end a run
102 cancel
103 stop
104 enqueue
105 operator: repair on a full disk; repair by salvage; harmful repair
106 harm: missing file in 00000000000000000002.tay
107 cancel
108 end a run
109 end a run
110 operator: repair by salvage; harmful repair
111 harm: zeroed sector in .varve-held
112 enqueue
113 end a run
114 end a run
115 crash: power failure
116 harm
117 harm
118 operator: repair by salvage; harmful repair
119 release held jobs
120 crash: kill
121 time passes
122 policy
123 end a run
124 end a run
125 harm: zeroed sector in 00000000000000000001.tay
126 end a run
127 end a run
128 operator: kill; interrupted repair; repair by fill; harmless repair; repair by fill; harmless repair; jobs recovered
129 end a run
130 end a run
131 end a run
132 end a run
133 end a run
134 operator
135 backup: pruning
136 enqueue
137 disk
138 crash: compaction; power failure
139 retry
140 end a run
141 end a run
142 backup: good backup
143 enqueue
144 enqueue
145 enqueue
146 stop
147 harm
148 operator
149 end a run
150 policy
151 enqueue
152 retry
153 operator
154 harm: zeroed sector in 00000000000000000002.tay
155 backup
156 retry
157 operator: repair by salvage; harmful repair
158 harm: emptied file in 00000000000000000002.tay
159 enqueue
160 cancel
161 harm
162 end a run
163 operator: repair by salvage; harmful repair
164 operator
165 end a run
166 cancel
167 end a run
168 backup: pruning
169 end a run
170 operator
171 time passes
172 end a run
173 enqueue
174 end a run
175 compact: compaction
176 release held jobs
177 time passes
178 harm: missing file in 00000000000000000001.tay
179 end a run
180 harm: zeroed sector in 00000000000000000002.tay
181 retry
182 enqueue
183 policy
184 enqueue
185 operator: repair by fill; harmful repair; jobs recovered
186 enqueue
187 time passes
188 enqueue
189 harm
190 enqueue
191 operator
192 end a run
193 disk
194 crash: kill
195 time passes
196 operator
197 enqueue
198 end a run
199 worker dies
finish
