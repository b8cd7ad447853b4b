life queue
seed 113
operator repair
shows harmless repair
shows limit: damaged policies
0 end a run
2 harm: unreadable sector in 00000000000000000001.tay
3 harm: shortened file in 00000000000000000001.tay
5 end a run
6 end a run
7 end a run
8 time passes
9 enqueue
10 end a run
11 operator: repair by salvage; harmful repair
13 end a run
14 end a run
15 disk
16 policy
17 end a run
18 enqueue
19 harm: emptied file in STORE
20 operator: repair on a full disk; repair by salvage; harmless repair
21 backup: good backup
22 enqueue
23 end a run
24 operator
25 end a run
26 end a run
27 retry
28 end a run
29 harm: flipped bit in STORE
30 enqueue
31 backup
32 enqueue
33 crash: kill
34 enqueue
35 enqueue
36 end a run
37 end a run
38 end a run
39 enqueue
40 worker dies
41 end a run
42 cancel
43 time passes
44 enqueue
45 cancel
46 end a run
47 end a run
48 end a run
49 crash
50 cancel
51 release held jobs
53 rotate
54 rotate
55 end a run
56 time passes
57 crash
58 stop
59 end a run
60 end a run
61 end a run
62 time passes
63 backup
64 operator: repair by salvage; harmless repair
65 stop
66 enqueue
67 policy
68 enqueue
69 end a run
70 enqueue
71 crash: power failure
72 end a run
73 harm: zeroed sector in 00000000000000000001.tay
74 enqueue
75 policy
76 enqueue
77 retry
78 enqueue
79 stop
80 end a run
81 enqueue
82 backup
83 enqueue
84 release held jobs
85 end a run
86 operator: repair by fill; harmless repair
87 enqueue
88 harm: unreadable sector in 00000000000000000001.tay
89 enqueue
90 time passes
91 enqueue
92 enqueue
93 time passes
94 retry
95 stop
96 end a run
97 end a run
98 policy
99 backup
100 enqueue
101 harm: flipped bit in 00000000000000000001.tay
103 backup
104 retry
105 end a run
106 operator: repair by fill; harmful repair
108 harm: emptied file in 00000000000000000001.tay
109 enqueue
110 end a run
111 enqueue
113 release held jobs
114 enqueue
115 end a run
116 crash
117 worker dies
118 end a run
119 end a run
120 worker dies
121 disk
123 end a run
124 enqueue
125 end a run
126 operator: repair by salvage; harmful repair
127 end a run
128 harm: flipped bit in 00000000000000000001.tay
129 enqueue
130 end a run
131 time passes
132 operator: repair by salvage; harmless repair
133 crash: power failure
134 backup: good backup
135 backup: good backup
136 end a run
137 worker dies
138 harm: zeroed sector in 00000000000000000001.tay
140 time passes
141 time passes
143 end a run
144 policy
145 end a run
146 end a run
147 worker dies
148 end a run
149 enqueue
150 end a run
153 operator: repair by fill; harmless repair
154 harm: shortened file in .varve-policies
155 operator: repair by fill; harmful repair
156 enqueue
158 end a run
159 operator
160 end a run
161 harm: overwritten sector in 00000000000000000001.tay
162 end a run
163 end a run
164 backup
165 end a run
168 enqueue
169 enqueue
171 end a run
172 operator: repair by salvage; harmful repair
173 end a run
174 enqueue
175 end a run
177 disk
178 end a run
179 end a run
180 time passes
181 backup
182 end a run
183 enqueue
184 time passes
186 backup
187 end a run
188 end a run
189 enqueue
190 disk
191 time passes
192 harm: flipped bit in 00000000000000000001.tay
193 crash: kill
194 operator: repair by salvage; harmful repair
195 time passes
196 end a run
197 backup: good backup
199 disk
finish
