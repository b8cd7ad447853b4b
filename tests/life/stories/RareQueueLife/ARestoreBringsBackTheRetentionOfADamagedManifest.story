life queue
seed 133
operator repair
shows repair by restore
0 end a run
1 backup: good backup
2 hours pass
3 worker dies
4 enqueue
5 harm: zeroed sector in 00000000000000000001.tay
6 crash: kill
7 disk
8 harm
9 disk
10 backup
11 release held jobs
12 enqueue
13 end a run
14 time passes
15 harm: flipped bit in MANIFEST
16 time passes
17 hours pass
18 enqueue
19 enqueue
20 end a run
21 release held jobs
22 end a run
23 harm
24 end a run
25 backup
26 backup
27 operator: consent to discard; repair on a full disk; repair by restore; harmful repair; restore
28 stop
29 harm: emptied file in CURRENT
30 operator: repair by salvage; harmless repair
31 crash: kill
32 end a run
33 end a run
34 enqueue
35 harm: unreadable sector in 00000000000000000001.tay
36 operator: kill; interrupted repair; repair by restore; harmful repair; restore
37 harm
38 harm: flipped bit in 00000000000000000001.tay
39 worker dies
40 end a run
41 retry
42 crash: kill
43 enqueue
44 enqueue
45 harm
46 end a run
47 time passes
48 end a run
49 policy
50 cancel
51 operator: repair by fill; harmless repair
52 retry
53 end a run
54 end a run
55 crash: power failure
56 time passes
57 operator
58 end a run
59 enqueue
60 enqueue
61 end a run
62 cancel
63 harm: unreadable sector in .varve-errors
64 time passes
65 crash: kill
66 hours pass
67 time passes
68 cancel
69 harm: shortened file in a temporary file
70 backup
71 end a run
72 end a run
73 operator: repair by salvage; harmful repair
74 end a run
75 harm: flipped bit in 00000000000000000002.tay
76 harm: zeroed sector in 00000000000000000002.tay
77 time passes
78 operator: repair by salvage; harmful repair
79 operator
80 time passes
81 end a run
82 rotate
83 end a run
84 end a run
85 enqueue
86 disk
87 end a run
88 time passes
89 end a run
90 crash: kill
91 operator
92 cancel
93 worker dies
94 enqueue
95 operator
96 compact: compaction
97 harm: unreadable sector in 00000000000000000002.tay
98 end a run
99 operator: repair by salvage; harmful repair
100 operator
101 harm: zeroed sector in 00000000000000000001.tay
102 compact: failed compaction
103 worker dies
104 cancel
105 disk
106 enqueue
107 end a run
108 harm
109 end a run
110 harm
111 end a run
112 operator: repair by salvage; harmful repair
113 end a run
114 rotate
115 end a run
116 end a run
117 end a run
118 end a run
119 enqueue
120 retry
121 operator: restore
122 retry
123 time passes
124 time passes
125 end a run
126 end a run
127 retry
128 end a run
129 stop
130 release held jobs
131 release held jobs
132 harm: zeroed sector in 00000000000000000001.tay
133 enqueue
134 harm
135 enqueue
136 end a run
137 end a run
138 end a run
139 end a run
140 disk
141 operator: repair by salvage; harmless repair
142 harm: overwritten sector in STORE-V2
143 end a run
144 end a run
145 enqueue
146 end a run
147 rotate
148 disk
149 crash
150 enqueue
151 end a run
152 operator: repair by fill; harmless repair
153 time passes
154 end a run
155 enqueue
156 harm: zeroed sector in 00000000000000000001.tay
157 enqueue
158 end a run
159 cancel
160 end a run
161 operator: repair by salvage; harmful repair
162 enqueue
163 end a run
164 enqueue
165 end a run
166 retry
167 enqueue
168 end a run
169 enqueue
170 crash: kill
171 worker dies
172 end a run
173 end a run
174 backup: good backup
175 enqueue
176 end a run
177 end a run
178 end a run
179 time passes
180 harm: unreadable sector in 00000000000000000001.tay
181 harm
182 operator: repair by fill; harmless repair
183 enqueue
184 end a run
185 crash: kill
186 end a run
187 enqueue
188 end a run
189 policy
190 harm
191 enqueue
192 end a run
193 disk
194 end a run
195 backup
196 end a run
197 enqueue
198 time passes
199 disk
finish
