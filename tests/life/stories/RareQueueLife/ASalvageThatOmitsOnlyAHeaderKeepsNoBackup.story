life queue
seed 920007
operator verify
shows salvage
0 worker dies
1 stop
2 disk
3 harm: overwritten sector in CURRENT
4 harm
5 stop
6 retry
7 harm
8 stop
9 end a run
10 enqueue
11 backup
12 backup
13 retry
14 end a run
15 harm: emptied file in 00000000000000000001.tay
16 harm
17 crash
18 enqueue
19 enqueue
20 release held jobs
21 end a run
22 cancel
23 end a run
24 release held jobs
25 backup
26 release held jobs
27 end a run
28 enqueue
29 rotate
30 end a run
31 enqueue
32 time passes
33 enqueue
34 operator: salvage; repair on a full disk
35 time passes
36 operator
37 enqueue
38 enqueue
39 retry
40 harm: missing file in 00000000000000000001.tay
41 operator: salvage
42 end a run
43 time passes
44 end a run
45 cancel
46 end a run
47 time passes
48 harm: flipped bit in 00000000000000000001.tay
49 backup
50 time passes
51 enqueue
52 time passes
53 policy
54 end a run
55 harm
56 time passes
57 operator: salvage
58 end a run
59 operator
60 end a run
61 enqueue
62 enqueue
63 enqueue
64 enqueue
65 end a run
66 end a run
67 retry
68 operator
69 enqueue
70 end a run
71 compact: compaction
72 enqueue
73 harm: emptied file in STORE-V2
74 end a run
75 operator: salvage
76 enqueue
77 worker dies
78 worker dies
79 operator
80 harm: zeroed sector in CURRENT
81 operator: salvage
82 end a run
83 cancel
84 time passes
85 enqueue
86 crash: kill
87 end a run
88 retry
89 time passes
90 end a run
91 end a run
92 disk
93 crash: failed compaction; kill
94 end a run
95 enqueue
96 enqueue
97 operator
98 backup
99 rotate
100 operator
101 time passes
102 end a run
103 end a run
104 end a run
105 end a run
106 stop
107 disk
108 backup: good backup
109 operator
110 end a run
111 operator
112 end a run
113 backup: good backup
114 end a run
115 operator
116 policy
117 operator
118 crash: kill
119 end a run
120 enqueue
121 operator
122 end a run
123 harm: overwritten sector in 00000000000000000002.tay
124 crash: failed compaction; kill
125 cancel
126 time passes
127 operator: power failure; interrupted repair; restore
1000 release held jobs
128 backup: pruning
129 enqueue
130 enqueue
131 enqueue
132 rotate
133 enqueue
134 crash: kill
135 end a run
136 crash: kill
137 enqueue
138 time passes
139 enqueue
140 cancel
141 enqueue
142 crash: power failure
143 end a run
144 enqueue
145 end a run
146 policy
147 harm: unreadable sector in 00000000000000000003.tay
148 backup
149 enqueue
150 harm
151 time passes
152 worker dies
153 harm: missing file in 00000000000000000001.tay
154 stop
155 time passes
156 end a run
157 harm
158 enqueue
159 enqueue
160 end a run
161 harm
162 worker dies
163 cancel
164 rotate
165 harm
166 enqueue
167 operator: restore
168 rotate
169 operator
170 enqueue
171 enqueue
172 harm: zeroed sector in 00000000000000000003.tay
173 end a run
174 retry
175 time passes
176 operator: salvage
177 crash: power failure
178 enqueue
179 enqueue
180 time passes
181 end a run
182 operator
183 harm: overwritten sector in .varve-policies
184 operator: policies deleted
185 end a run
186 crash: power failure
187 crash: kill
188 enqueue
189 stop
190 end a run
191 end a run
192 end a run
193 crash: power failure
194 harm: missing file in 00000000000000000003.tay
195 policy
196 cancel
197 enqueue
198 enqueue
199 end a run
finish
