life queue
seed 960116
operator repair
shows consent to unproven data
0 harm
1 enqueue
2 policy
3 backup: good backup
4 retry
5 operator
6 harm: unreadable sector in 00000000000000000001.tay
7 end a run
8 end a run
9 stop
10 release held jobs
11 harm: zeroed sector in 00000000000000000001.tay
12 retry
13 stop
14 enqueue
15 end a run
16 end a run
17 backup
18 stop
19 enqueue
20 enqueue
21 end a run
22 enqueue
23 enqueue
24 enqueue
25 retry
26 operator: consent to unproven data; repair by fill; harmful repair
27 end a run
28 cancel
29 harm: flipped bit in 00000000000000000001.tay
30 cancel
31 release held jobs
32 end a run
33 enqueue
34 compact: failed compaction
35 compact: failed compaction
36 end a run
37 operator: repair by fill; harmless repair
38 time passes
39 time passes
40 disk
41 enqueue
42 end a run
43 enqueue
44 retry
45 time passes
46 harm: missing file in 00000000000000000001.tay
47 end a run
48 enqueue
49 harm
50 time passes
51 operator: repair on a full disk; repair by salvage; harmful repair
52 cancel
53 rotate
54 harm: unreadable sector in CURRENT
55 policy
56 stop
57 crash
58 end a run
59 end a run
60 operator: consent to unproven data; repair by fill; harmful repair
61 enqueue
62 enqueue
63 end a run
64 enqueue
65 end a run
66 harm: shortened file in 00000000000000000001.tay
67 time passes
68 enqueue
69 end a run
70 operator
71 rotate
72 enqueue
73 enqueue
74 release held jobs
75 retry
76 enqueue
77 time passes
78 worker dies
79 end a run
80 harm: zeroed sector in 00000000000000000001.tay
81 end a run
82 harm
83 operator: repair by salvage; harmful repair
84 compact: compaction
85 operator
86 backup: good backup
87 end a run
88 enqueue
89 enqueue
90 end a run
91 end a run
92 disk
93 end a run
94 end a run
95 end a run
96 enqueue
97 enqueue
98 retry
99 end a run
100 harm: overwritten sector in 00000000000000000001.tay
101 worker dies
102 end a run
103 backup
104 end a run
105 crash: power failure
106 operator: repair by fill; harmless repair
107 end a run
108 end a run
109 end a run
110 time passes
111 end a run
112 end a run
113 harm: missing file in CURRENT
114 harm
115 enqueue
116 compact
117 compact
118 end a run
119 operator: repair by fill; harmless repair
120 operator
121 harm: unreadable sector in CURRENT
122 time passes
123 harm
124 enqueue
125 retry
126 enqueue
127 crash: power failure
128 stop
129 operator: repair by fill; harmless repair
130 enqueue
131 crash: failed compaction; power failure
132 time passes
133 harm: missing file in 00000000000000000002.tay
134 enqueue
135 end a run
136 end a run
137 enqueue
138 end a run
139 enqueue
140 crash
141 compact
142 time passes
143 retry
144 cancel
145 end a run
146 backup
147 rotate
148 end a run
149 release held jobs
150 end a run
151 disk
152 harm
153 hours pass
154 end a run
155 operator: consent to unproven data; kill; interrupted repair; consent to unproven data; repair by fill; harmful repair; repair by fill; harmful repair
156 end a run
157 end a run
158 harm: shortened file in 00000000000000000002.tay
159 end a run
160 retry
161 harm
162 harm
163 worker dies
164 harm
165 time passes
166 operator: consent to unproven data; repair by fill; harmful repair
167 backup: pruning
168 enqueue
169 worker dies
170 compact: compaction
171 worker dies
172 time passes
173 time passes
174 release held jobs
175 enqueue
176 enqueue
177 enqueue
178 end a run
179 harm: flipped bit in CURRENT
180 enqueue
181 release held jobs
182 release held jobs
183 enqueue
184 backup
185 end a run
186 enqueue
187 harm
188 operator: repair by salvage; harmless repair
189 worker dies
190 time passes
191 operator
192 end a run
193 worker dies
194 enqueue
195 operator
196 time passes
197 stop
198 retry
199 release held jobs
finish
