life queue
seed 11100263
operator repair
shows repair by fill
0 hours pass
1 harm: overwritten sector in 00000000000000000001.tay
2 operator: repair by salvage; harmless repair
3 backup: good backup
4 operator
5 operator
6 rotate
7 enqueue
8 release held jobs
9 end a run
10 backup: good backup
11 end a run
12 retry
13 enqueue
14 rotate
15 enqueue
16 operator
17 end a run
18 end a run
19 stop
20 stop
21 cancel
22 harm: unreadable sector in 00000000000000000002.tay
23 harm
24 operator: kill; interrupted repair; repair by salvage; harmful repair; repair by salvage; harmful repair
25 release held jobs
26 time passes
27 enqueue
28 time passes
29 end a run
30 enqueue
31 time passes
32 operator
33 end a run
34 harm: unreadable sector in 00000000000000000001.tay
35 end a run
36 enqueue
37 end a run
38 end a run
39 end a run
40 enqueue
41 time passes
42 end a run
43 enqueue
44 end a run
45 backup
46 enqueue
47 operator: kill; interrupted repair; repair by salvage; harmful repair; repair by salvage; harmful repair
48 stop
49 disk
50 crash: power failure
51 end a run
52 operator
53 enqueue
54 enqueue
55 enqueue
56 harm: emptied file in 00000000000000000002.tay
57 harm
58 end a run
59 retry
60 worker dies
61 time passes
62 end a run
63 time passes
64 backup
65 end a run
66 enqueue
67 rotate
68 enqueue
69 end a run
70 enqueue
71 release held jobs
72 cancel
73 stop
74 end a run
75 time passes
76 operator: repair by salvage; harmful repair
77 enqueue
78 retry
79 rotate
80 end a run
81 end a run
82 operator
83 enqueue
84 operator
85 time passes
86 enqueue
87 harm: emptied file in 00000000000000000003.tay
88 disk
89 enqueue
90 time passes
91 backup
92 harm
93 time passes
94 harm: unreadable sector in 00000000000000000002.tay
95 end a run
96 enqueue
97 end a run
98 operator: repair on a full disk; repair by salvage; harmful repair
99 time passes
100 harm: unreadable sector in .varve-policies
101 enqueue
102 operator: repair by salvage; harmful repair
103 enqueue
104 cancel
105 end a run
106 operator
107 cancel
108 retry
109 end a run
110 end a run
111 policy
112 enqueue
113 end a run
114 end a run
115 harm: shortened file in 00000000000000000002.tay
116 end a run
117 end a run
118 crash: kill
119 harm
120 time passes
121 operator
122 backup: pruning
123 harm: shortened file in 00000000000000000001.tay
124 enqueue
125 crash: power failure
126 enqueue
127 operator: repair by fill; harmless repair
128 harm: shortened file in 00000000000000000002.tay
129 operator: consent to unproven data; power failure; interrupted repair; consent to unproven data; repair by fill; harmful repair; repair by fill; harmful repair
130 end a run
131 end a run
132 end a run
133 end a run
134 cancel
135 crash: power failure
136 enqueue
137 backup: good backup
138 backup: pruning
139 crash: power failure
140 enqueue
141 end a run
142 time passes
143 operator
144 harm: zeroed sector in 00000000000000000002.tay
145 end a run
146 harm
147 end a run
148 end a run
149 end a run
150 cancel
151 end a run
152 operator: repair by salvage; harmful repair
153 enqueue
154 retry
155 end a run
156 time passes
157 retry
158 operator
159 operator: power failure; interrupted repair; restore
160 harm: zeroed sector in CURRENT
161 harm
162 end a run
163 crash: power failure
164 harm
165 retry
166 disk
167 enqueue
168 enqueue
169 crash
170 time passes
171 harm
172 operator: repair by salvage; harmless repair
173 time passes
174 backup: pruning
175 crash: power failure
176 harm: overwritten sector in 00000000000000000001.tay
177 end a run
178 release held jobs
179 enqueue
180 end a run
181 worker dies
182 enqueue
183 release held jobs
184 end a run
185 end a run
186 worker dies
187 rotate
188 worker dies
189 enqueue
190 release held jobs
191 backup
192 harm
193 enqueue
194 enqueue
195 operator: repair by fill; harmless repair
196 harm: emptied file in 00000000000000000001.tay
197 enqueue
198 end a run
199 time passes
finish: consent to unproven data; repair by fill; harmful repair

life queue
seed 33000098
operator repair
shows repair by fill
0 end a run
1 harm: shortened file in 00000000000000000001.tay
2 enqueue
3 disk
4 retry
5 crash
6 operator: kill; interrupted repair; repair by salvage; harmful repair; repair by salvage; harmful repair
7 harm: overwritten sector in 00000000000000000001.tay
8 operator: repair by salvage; harmless repair
9 operator
10 end a run
11 end a run
12 harm: emptied file in 00000000000000000001.tay
13 rotate
14 rotate
15 end a run
16 end a run
17 end a run
18 operator: repair by salvage; harmful repair
19 crash: kill
20 time passes
21 retry
22 time passes
23 operator
24 policy
25 harm: unreadable sector in .varve-policies
26 operator: repair by salvage; harmful repair
27 cancel
28 operator
29 cancel
30 end a run
31 end a run
32 harm: overwritten sector in CURRENT
33 backup
34 operator: power failure; interrupted repair; repair by salvage; harmless repair; repair by salvage; harmless repair
35 policy
36 disk
37 operator
38 enqueue
39 cancel
40 operator
41 disk
42 harm: missing file in 00000000000000000001.tay
43 end a run
44 time passes
45 operator: repair on a full disk; repair by salvage; harmful repair
46 end a run
47 enqueue
48 operator
49 time passes
50 end a run
51 end a run
52 operator
53 end a run
54 hours pass
55 time passes
56 operator
57 enqueue
58 end a run
59 end a run
60 release held jobs
61 end a run
62 operator
63 operator
64 end a run
65 backup: good backup
66 time passes
67 enqueue
68 backup: good backup
69 time passes
70 operator
71 operator
72 enqueue
73 end a run
74 disk
75 retry
76 operator
77 end a run
78 disk
79 compact: compaction
80 enqueue
81 end a run
82 enqueue
83 enqueue
84 end a run
85 compact: compaction
86 operator
87 end a run
88 crash: power failure
89 time passes
90 end a run
91 enqueue
92 end a run
93 crash: power failure
94 end a run
95 end a run
96 backup: pruning
97 operator
98 operator
99 end a run
100 end a run
101 disk
102 crash: power failure
103 retry
104 compact: failed compaction
105 end a run
106 enqueue
107 enqueue
108 enqueue
109 end a run
110 retry
111 disk
112 harm
113 end a run
114 operator: restore
1010 release held jobs
115 end a run
116 operator
117 end a run
118 end a run
119 harm: emptied file in 00000000000000000001.tay
120 end a run
121 cancel
122 operator: kill; interrupted repair; repair by salvage; harmful repair; repair by salvage; harmful repair
123 end a run
124 harm: zeroed sector in .varve-policies
125 time passes
126 operator: consent to unproven data; repair by fill; harmful repair
127 hours pass
128 enqueue
129 operator
130 worker dies
131 enqueue
132 end a run
133 retry
134 operator
135 enqueue
136 compact: compaction
137 enqueue
138 cancel
139 end a run
140 end a run
141 backup: good backup
142 operator: restore
143 time passes
144 operator
145 enqueue
146 enqueue
147 harm: flipped bit in 00000000000000000001.tay
148 enqueue
149 harm
150 end a run
151 time passes
152 policy
153 retry
154 policy
155 operator: repair by fill; harmless repair
156 release held jobs
157 crash: power failure
158 end a run
159 enqueue
160 policy
161 end a run
162 crash: power failure
163 release held jobs
164 release held jobs
165 rotate
166 enqueue
167 enqueue
168 backup: pruning
169 enqueue
170 operator: power failure; interrupted repair; restore
171 harm: missing file in 00000000000000000001.tay
172 end a run
173 policy
174 cancel
175 enqueue
176 release held jobs
177 enqueue
178 end a run
179 end a run
180 end a run
181 stop
182 harm
183 enqueue
184 retry
185 operator: repair by fill; harmless repair
186 operator
187 enqueue
188 end a run
189 crash: power failure
190 enqueue
191 time passes
192 end a run
193 enqueue
194 end a run
195 enqueue
196 crash: power failure
197 disk
198 compact: failed compaction
199 end a run
finish

life queue
seed 33000121
operator repair
shows repair by salvage
0 time passes
1 rotate
2 backup: good backup
3 end a run
4 operator
5 crash: power failure
6 backup: good backup
7 end a run
8 end a run
9 backup: pruning
10 enqueue
11 end a run
12 end a run
13 policy
14 time passes
15 end a run
16 harm: missing file in 00000000000000000001.tay
17 disk
18 backup
19 enqueue
20 end a run
21 enqueue
22 enqueue
23 end a run
24 end a run
25 release held jobs
26 enqueue
27 end a run
28 end a run
29 crash
30 cancel
31 end a run
32 compact
33 retry
34 time passes
35 enqueue
36 end a run
37 operator: repair on a full disk; repair by restore; harmful repair; restore
38 operator
39 cancel
40 end a run
41 time passes
42 enqueue
43 rotate
44 cancel
45 retry
46 stop
47 end a run
48 enqueue
49 operator
50 end a run
51 backup: pruning
52 rotate
53 end a run
54 time passes
55 enqueue
56 time passes
57 retry
58 end a run
59 operator
60 release held jobs
61 end a run
62 time passes
63 time passes
64 disk
65 crash: power failure
66 disk
67 time passes
68 time passes
69 stop
70 disk
71 operator
72 cancel
73 time passes
74 time passes
75 cancel
76 enqueue
77 operator
78 operator
79 release held jobs
80 time passes
81 time passes
82 backup: pruning
83 end a run
84 enqueue
85 enqueue
86 retry
87 time passes
88 operator: restore
89 operator
90 harm: unreadable sector in 00000000000000000002.tay
91 hours pass
92 release held jobs
93 time passes
94 end a run
95 end a run
96 end a run
97 time passes
98 end a run
99 time passes
100 release held jobs
101 enqueue
102 end a run
103 enqueue
104 end a run
105 crash
106 end a run
107 end a run
108 end a run
109 end a run
110 end a run
111 enqueue
112 end a run
113 enqueue
114 time passes
115 enqueue
116 operator: consent to unproven data; repair by fill; harmful repair
117 operator: restore
1060 release held jobs
118 enqueue
119 cancel
120 enqueue
121 stop
122 harm: unreadable sector in 00000000000000000002.tay
123 harm: zeroed sector in CURRENT
124 operator: repair by fill; harmless repair
125 end a run
126 retry
127 end a run
128 end a run
129 operator: restore
130 end a run
131 policy
132 harm: shortened file in 00000000000000000002.tay
133 disk
134 crash: kill
135 end a run
136 end a run
137 rotate
138 rotate
139 time passes
140 retry
141 end a run
142 release held jobs
143 enqueue
144 enqueue
145 end a run
146 time passes
147 end a run
148 harm
149 operator
150 end a run
151 harm: overwritten sector in MANIFEST
152 crash: power failure
153 time passes
154 enqueue
155 end a run
156 end a run
157 backup
158 harm
159 compact
160 operator: repair by fill; harmless repair
161 backup: good backup
162 enqueue
163 disk
164 operator
165 operator: restore
166 release held jobs
167 operator
168 retry
169 end a run
170 enqueue
171 policy
172 disk
173 operator
174 end a run
175 cancel
176 worker dies
177 enqueue
178 worker dies
179 enqueue
180 end a run
181 harm: unreadable sector in .varve-errors
182 end a run
183 end a run
184 end a run
185 cancel
186 enqueue
187 end a run
188 end a run
189 stop
190 cancel
191 end a run
192 end a run
193 operator: repair on a full disk; repair by salvage; harmful repair
194 end a run
195 crash: power failure
196 operator
197 policy
198 release held jobs
199 harm: zeroed sector in .varve-errors
finish
