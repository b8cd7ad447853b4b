life queue
seed 31000040
operator repair
shows restore
shows limit: expired job in a backup
0 enqueue
1 cancel
2 crash: failed compaction; kill
3 end a run
4 disk
5 end a run
6 enqueue
7 end a run
8 backup
9 enqueue
10 end a run
11 harm: flipped bit in 00000000000000000001.tay
12 end a run
13 end a run
14 compact: failed compaction
15 retry
16 enqueue
17 cancel
18 backup
19 enqueue
20 enqueue
21 end a run
22 release held jobs
23 enqueue
24 worker dies
25 harm
26 retry
27 enqueue
28 end a run
29 operator
30 enqueue
31 end a run
32 end a run
33 end a run
34 end a run
35 end a run
36 backup: good backup
37 enqueue
38 backup: good backup
39 end a run
40 cancel
41 rotate
42 end a run
43 enqueue
44 operator
45 enqueue
46 enqueue
47 cancel
48 time passes
49 stop
50 end a run
51 operator
52 time passes
53 end a run
54 retry
55 enqueue
56 end a run
57 operator
58 end a run
59 end a run
60 enqueue
61 harm: zeroed sector in CURRENT
62 harm
63 enqueue
64 end a run
65 operator: repair by salvage; harmless repair
66 operator
67 time passes
68 enqueue
69 enqueue
70 time passes
71 end a run
72 end a run
73 end a run
74 end a run
75 enqueue
76 crash: kill
77 crash: kill
78 end a run
79 operator: restore
80 enqueue
81 end a run
82 enqueue
83 enqueue
84 end a run
85 backup: pruning
86 policy
87 end a run
88 cancel
89 enqueue
90 end a run
91 enqueue
92 backup: good backup
93 end a run
94 end a run
95 harm: overwritten sector in 00000000000000000001.tay
96 retry
97 end a run
98 end a run
99 end a run
100 end a run
101 backup
102 retry
103 backup
104 harm
105 cancel
106 end a run
107 operator: repair by salvage; harmful repair
108 end a run
109 operator
110 disk
111 end a run
112 enqueue
113 end a run
114 operator
115 end a run
116 end a run
117 operator
118 time passes
119 backup
120 release held jobs
121 time passes
122 harm: flipped bit in STORE-V2
123 disk
124 operator: repair by salvage; harmless repair
125 enqueue
126 operator
127 cancel
128 end a run
129 harm: unreadable sector in 00000000000000000001.tay
130 backup
131 enqueue
132 backup
133 worker dies
134 operator: repair by fill; harmful repair; jobs recovered
135 end a run
136 release held jobs
137 enqueue
138 enqueue
139 compact: compaction
140 enqueue
141 operator
142 enqueue
143 end a run
144 enqueue
145 time passes
146 rotate
147 end a run
148 end a run
149 harm: flipped bit in 00000000000000000003.tay
150 cancel
151 cancel
152 enqueue
153 rotate
154 end a run
155 enqueue
156 harm
157 harm
158 crash
159 end a run
160 time passes
161 harm
162 enqueue
163 operator: repair by salvage; harmless repair
164 compact: compaction
165 end a run
166 enqueue
167 harm: shortened file in 00000000000000000002.tay
168 harm: shortened file in MANIFEST
169 end a run
170 time passes
171 end a run
172 end a run
173 retry
174 operator: repair by salvage; harmful repair
175 operator: kill; interrupted repair; restore
1010 release held jobs
176 operator
177 harm: overwritten sector in 00000000000000000001.tay
178 worker dies
179 harm
180 operator: consent to unproven data; repair by fill; harmful repair
181 operator
182 enqueue
183 end a run
184 end a run
185 enqueue
186 enqueue
187 operator
188 crash: kill
189 time passes
190 harm: emptied file in 00000000000000000001.tay
191 disk
192 release held jobs
193 operator: repair by salvage; harmful repair
194 enqueue
195 enqueue
196 cancel
197 time passes
198 end a run
199 backup: pruning
finish
