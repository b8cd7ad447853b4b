life queue
seed 940273
operator repair
shows jobs recovered
0 cancel
1 crash: power failure
2 compact: compaction
3 cancel
4 end a run
5 crash: failed compaction; power failure
6 end a run
7 disk
8 harm: shortened file in 00000000000000000001.tay
9 backup: good backup
10 crash: kill
11 rotate
12 operator
13 operator
14 disk
15 end a run
16 operator
17 harm: shortened file in 00000000000000000001.tay
18 operator: kill; interrupted repair; repair by salvage; harmful repair; repair by salvage; harmful repair
19 end a run
20 end a run
21 harm: shortened file in CURRENT
22 enqueue
23 enqueue
24 end a run
25 end a run
26 compact: compaction
27 enqueue
28 backup: good backup
29 end a run
30 end a run
31 end a run
32 time passes
33 operator
34 enqueue
35 end a run
36 retry
37 harm: emptied file in 00000000000000000002.tay
38 cancel
39 backup
40 end a run
41 enqueue
42 enqueue
43 harm: flipped bit in .varve-errors
44 rotate
45 end a run
46 operator: consent to unproven data; repair by fill; harmful repair
47 cancel
48 policy
49 compact: compaction
50 harm: shortened file in 00000000000000000001.tay
51 crash: kill
52 end a run
53 enqueue
54 backup
55 policy
56 end a run
57 enqueue
58 enqueue
59 policy
60 retry
61 enqueue
62 policy
63 enqueue
64 harm
65 end a run
66 worker dies
67 rotate
68 end a run
69 time passes
70 end a run
71 operator: repair by fill; harmful repair; jobs recovered
72 end a run
73 enqueue
74 harm: overwritten sector in STORE-V2
75 time passes
76 enqueue
77 enqueue
78 enqueue
79 enqueue
80 time passes
81 backup
82 harm
83 enqueue
84 end a run
85 release held jobs
86 backup
87 end a run
88 end a run
89 end a run
90 end a run
91 enqueue
92 operator: repair by fill; harmless repair
93 backup: pruning
94 end a run
95 harm: shortened file in 00000000000000000002.tay
96 compact: failed compaction
97 enqueue
98 end a run
99 time passes
100 end a run
101 enqueue
102 retry
103 time passes
104 retry
105 end a run
106 harm
107 rotate
108 disk
109 time passes
110 enqueue
111 operator
112 compact: compaction
113 harm: overwritten sector in 00000000000000000002.tay
114 backup
115 end a run
116 end a run
117 stop
118 end a run
119 crash
120 end a run
121 enqueue
122 operator: repair by salvage; harmless repair
123 stop
124 enqueue
125 enqueue
126 retry
127 operator
128 retry
129 harm: missing file in 00000000000000000002.tay
130 enqueue
131 harm: flipped bit in 00000000000000000001.tay
132 rotate
133 end a run
134 release held jobs
135 enqueue
136 backup
137 end a run
138 enqueue
139 policy
140 end a run
141 disk
142 end a run
143 enqueue
144 end a run
145 end a run
146 operator: repair by fill; harmful repair
147 release held jobs
148 harm: zeroed sector in .varve-errors
149 end a run
150 release held jobs
151 end a run
152 enqueue
153 end a run
154 end a run
155 end a run
156 end a run
157 harm
158 end a run
159 end a run
160 operator
161 enqueue
162 backup: pruning
163 backup: good backup
164 enqueue
165 end a run
166 enqueue
167 enqueue
168 rotate
169 end a run
170 cancel
171 time passes
172 end a run
173 cancel
174 end a run
175 compact: compaction
176 end a run
177 policy
178 enqueue
179 operator
180 enqueue
181 worker dies
182 retry
183 time passes
184 hours pass
185 end a run
186 harm: emptied file in STORE-V2
187 enqueue
188 policy
189 end a run
190 time passes
191 policy
192 cancel
193 enqueue
194 rotate
195 end a run
196 policy
197 disk
198 retry
199 cancel
finish: repair by fill; harmless repair

life queue
seed 940295
operator repair
shows consent to unproven data
0 time passes
1 end a run
2 rotate
3 end a run
4 worker dies
5 enqueue
6 enqueue
7 crash: power failure
8 crash: kill
9 backup: good backup
10 operator
11 end a run
12 end a run
13 harm: emptied file in 00000000000000000001.tay
14 enqueue
15 enqueue
16 time passes
17 harm
18 end a run
19 harm
20 disk
21 compact
22 end a run
23 stop
24 operator: consent to unproven data; repair by fill; harmful repair
25 policy
26 operator
27 harm
28 operator
29 retry
30 harm: overwritten sector in 00000000000000000001.tay
31 end a run
32 enqueue
33 end a run
34 end a run
35 stop
36 enqueue
37 end a run
38 stop
39 end a run
40 enqueue
41 operator: repair by fill; harmless repair
42 time passes
43 backup: good backup
44 enqueue
45 end a run
46 cancel
47 enqueue
48 disk
49 retry
50 policy
51 end a run
52 cancel
53 compact: failed compaction
54 harm: missing file in 00000000000000000001.tay
55 compact: failed compaction
56 cancel
57 time passes
58 enqueue
59 enqueue
60 harm
61 operator: repair on a full disk; repair by salvage; harmful repair
62 policy
63 release held jobs
64 time passes
65 retry
66 crash: kill
67 harm: flipped bit in 00000000000000000001.tay
68 enqueue
69 worker dies
70 end a run
71 enqueue
72 enqueue
73 end a run
74 retry
75 backup
76 operator: consent to unproven data; repair by fill; harmful repair
77 end a run
78 harm: missing file in 00000000000000000001.tay
79 harm
80 harm
81 operator: consent to unproven data; repair by fill; harmful repair
82 release held jobs
83 backup: pruning
84 enqueue
85 stop
86 enqueue
87 operator: restore
88 end a run
89 end a run
90 end a run
91 operator
92 enqueue
93 harm: emptied file in .varve-policies
94 enqueue
95 backup
96 end a run
97 end a run
98 enqueue
99 end a run
100 end a run
101 cancel
102 end a run
103 operator: repair by salvage; harmful repair
104 end a run
105 end a run
106 enqueue
107 end a run
108 time passes
109 retry
110 operator
111 retry
112 time passes
113 disk
114 time passes
115 enqueue
116 disk
117 operator
118 enqueue
119 rotate
120 enqueue
121 end a run
122 time passes
123 enqueue
124 release held jobs
125 stop
126 backup: pruning
127 end a run
128 enqueue
129 harm: missing file in .varve-errors
130 hours pass
131 backup: good backup
132 harm
133 enqueue
134 end a run
135 operator: repair by fill; harmful repair
136 enqueue
137 time passes
138 end a run
139 hours pass
140 cancel
141 end a run
142 stop
143 end a run
144 compact: compaction
145 end a run
146 harm: emptied file in 00000000000000000001.tay
147 disk
148 policy
149 end a run
150 backup
151 end a run
152 backup
153 time passes
154 enqueue
155 enqueue
156 time passes
157 harm
158 end a run
159 end a run
160 enqueue
161 end a run
162 operator: power failure; interrupted repair; repair by fill; harmful repair; repair by fill; harmful repair; jobs recovered
163 end a run
164 hours pass
165 end a run
166 policy
167 release held jobs
168 end a run
169 cancel
170 enqueue
171 compact: compaction
172 enqueue
173 end a run
174 end a run
175 cancel
176 operator
177 end a run
178 crash: power failure
179 release held jobs
180 retry
181 enqueue
182 retry
183 end a run
184 crash: kill
185 harm: unreadable sector in 00000000000000000002.tay
186 crash
187 operator: repair by salvage; harmful repair
188 end a run
189 end a run
190 harm: zeroed sector in .varve-held
191 time passes
192 release held jobs
193 time passes
194 harm
195 worker dies
196 worker dies
197 backup: pruning
198 end a run
199 end a run
finish
