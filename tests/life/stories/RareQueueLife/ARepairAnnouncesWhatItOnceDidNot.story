life queue
seed 1011
operator verify
shows salvage
0 backup: good backup
1 end a run
2 time passes
3 operator: restore
4 harm: flipped bit in MANIFEST
5 enqueue
6 end a run
7 harm: missing file in 00000000000000000001.tay
8 operator: salvage
9 cancel
10 enqueue
11 enqueue
12 operator
13 harm: missing file in STORE-V2
14 cancel
15 compact: compaction
16 policy
17 end a run
18 retry
19 end a run
20 enqueue
21 enqueue
22 end a run
23 hours pass
24 crash: power failure
25 harm
26 end a run
27 enqueue
28 end a run
29 end a run
30 end a run
31 backup
32 harm
33 cancel
34 end a run
35 operator: salvage
36 end a run
37 crash: kill
38 enqueue
39 time passes
40 end a run
41 policy
42 operator
43 compact: compaction
44 end a run
45 rotate
46 worker dies
47 end a run
48 end a run
49 time passes
50 enqueue
51 release held jobs
52 end a run
53 end a run
54 backup: good backup
55 end a run
56 cancel
57 worker dies
58 enqueue
59 end a run
60 worker dies
61 enqueue
62 retry
63 end a run
64 operator
65 end a run
66 enqueue
67 time passes
68 harm: overwritten sector in 00000000000000000002.tay
69 retry
70 operator: salvage --renumber; salvage
71 policy
72 end a run
73 operator
74 enqueue
75 end a run
76 retry
77 time passes
78 retry
79 enqueue
80 enqueue
81 backup: pruning
82 hours pass
83 cancel
84 enqueue
85 end a run
86 harm: unreadable sector in 00000000000000000001.tay
87 crash: kill
88 rotate
89 enqueue
90 end a run
91 end a run
92 harm
93 enqueue
94 time passes
95 harm: unreadable sector in 00000000000000000002.tay
96 enqueue
97 release held jobs
98 backup
99 enqueue
100 crash
101 operator: complete fill; salvage; power failure; interrupted repair
102 cancel
103 cancel
104 harm: zeroed sector in 00000000000000000002.tay
105 enqueue
106 worker dies
107 enqueue
108 retry
109 backup
110 end a run
111 operator: salvage --renumber; salvage
112 crash: failed compaction; kill
113 backup: pruning
114 crash: kill
115 release held jobs
116 hours pass
117 time passes
118 release held jobs
119 harm: flipped bit in MANIFEST
120 retry
121 time passes
122 enqueue
123 policy
124 backup: pruning
125 retry
126 time passes
127 end a run
128 hours pass
129 operator
130 end a run
131 end a run
132 operator: restore
133 operator
134 compact: compaction
135 enqueue
136 enqueue
137 end a run
138 release held jobs
139 crash: kill
140 time passes
141 cancel
142 time passes
143 end a run
144 end a run
145 retry
146 retry
147 harm: unreadable sector in 00000000000000000002.tay
148 backup
149 end a run
150 enqueue
151 enqueue
152 enqueue
153 cancel
154 enqueue
155 harm
156 enqueue
157 enqueue
158 operator: salvage --skip-unreadable; salvage --renumber; salvage
159 end a run
160 rotate
161 stop
162 harm: unreadable sector in 00000000000000000002.tay
163 end a run
164 end a run
165 end a run
166 policy
167 stop
168 time passes
169 operator: salvage --skip-unreadable; salvage
170 operator
171 release held jobs
172 end a run
173 harm: shortened file in 00000000000000000001.tay
174 operator: salvage; jobs recovered
175 enqueue
176 end a run
177 operator
178 compact: compaction
179 cancel
180 enqueue
181 harm: unreadable sector in 00000000000000000001.tay
182 crash: kill
183 cancel
184 harm: emptied file in 00000000000000000002.tay
185 crash
186 disk
187 worker dies
188 end a run
189 operator: salvage --skip-unreadable; salvage
190 enqueue
191 harm: flipped bit in 00000000000000000002.tay
192 end a run
193 end a run
194 end a run
195 end a run
196 time passes
197 disk
198 retry
199 cancel
finish: salvage --renumber; salvage

life queue
seed 1276
operator verify
shows salvage
0 worker dies
1 end a run
2 cancel
3 time passes
4 enqueue
5 policy
6 operator
7 harm: flipped bit in 00000000000000000001.tay
8 backup
9 end a run
10 worker dies
11 end a run
12 operator: salvage
13 end a run
14 enqueue
15 harm: emptied file in 00000000000000000001.tay
16 end a run
17 stop
18 retry
19 enqueue
20 enqueue
21 stop
22 crash
23 retry
24 enqueue
25 end a run
26 end a run
27 time passes
28 end a run
29 enqueue
30 worker dies
31 end a run
32 release held jobs
33 operator: salvage
34 rotate
35 time passes
36 stop
37 crash: power failure
38 enqueue
39 time passes
40 enqueue
41 release held jobs
42 enqueue
43 harm: zeroed sector in STORE-V2
44 end a run
45 end a run
46 retry
47 disk
48 enqueue
49 policy
50 enqueue
51 retry
52 operator: salvage
53 retry
54 time passes
55 end a run
56 backup: good backup
57 retry
58 crash: kill
59 enqueue
60 rotate
61 rotate
62 enqueue
63 end a run
64 operator
65 enqueue
66 end a run
67 end a run
68 end a run
69 harm: zeroed sector in 00000000000000000001.tay
70 end a run
71 hours pass
72 end a run
73 harm: missing file in CURRENT
74 operator: complete fill; salvage
75 rotate
76 worker dies
77 end a run
78 time passes
79 crash: power failure
80 end a run
81 time passes
82 release held jobs
83 operator
84 operator
85 enqueue
86 end a run
87 time passes
88 retry
89 cancel
90 backup: good backup
91 crash: kill
92 harm: missing file in STORE-V2
93 retry
94 enqueue
95 end a run
96 policy
97 end a run
98 end a run
99 harm
100 backup
101 end a run
102 end a run
103 end a run
104 harm
105 time passes
106 enqueue
107 end a run
108 retry
109 enqueue
110 enqueue
111 end a run
112 cancel
113 end a run
114 end a run
115 end a run
116 worker dies
117 time passes
118 retry
119 policy
120 enqueue
121 crash
122 enqueue
123 rotate
124 enqueue
125 crash
126 operator: complete fill; salvage
127 enqueue
128 enqueue
129 end a run
130 operator
131 enqueue
132 time passes
133 end a run
134 operator
135 enqueue
136 end a run
137 policy
138 retry
139 operator
140 backup: pruning
141 stop
142 release held jobs
143 stop
144 retry
145 time passes
146 stop
147 hours pass
148 operator
149 time passes
150 harm: shortened file in 00000000000000000002.tay
151 policy
152 end a run
153 time passes
154 time passes
155 harm
156 operator: complete fill; salvage
157 enqueue
158 backup: pruning
159 operator
160 harm: overwritten sector in 00000000000000000003.tay
161 enqueue
162 crash: kill
163 backup
164 time passes
165 harm
166 end a run
167 enqueue
168 release held jobs
169 harm
170 worker dies
171 enqueue
172 operator: complete fill; salvage; power failure; interrupted repair
173 enqueue
174 backup: pruning
175 retry
176 worker dies
177 crash: power failure
178 crash: power failure
179 worker dies
180 end a run
181 harm: unreadable sector in 00000000000000000002.tay
182 end a run
183 end a run
184 end a run
185 enqueue
186 cancel
187 end a run
188 operator: complete fill; salvage
189 end a run
190 time passes
191 enqueue
192 enqueue
193 end a run
194 harm: shortened file in 00000000000000000003.tay
195 cancel
196 backup
197 backup
198 policy
199 end a run
finish: salvage --fill-unproven; salvage --renumber; salvage

life queue
seed 1324
operator verify
shows restore
0 rotate
1 end a run
2 end a run
3 end a run
4 operator
5 operator
6 enqueue
7 end a run
8 enqueue
9 backup: good backup
10 end a run
11 operator
12 backup: good backup
13 end a run
14 backup: pruning
15 end a run
16 operator
17 enqueue
18 operator
19 backup: pruning
20 operator
21 worker dies
22 end a run
23 end a run
24 cancel
25 enqueue
26 hours pass
27 enqueue
28 end a run
29 cancel
30 enqueue
31 end a run
32 harm: overwritten sector in 00000000000000000001.tay
33 release held jobs
34 harm
35 backup
36 end a run
37 end a run
38 harm
39 end a run
40 end a run
41 enqueue
42 worker dies
43 enqueue
44 harm: emptied file in 00000000000000000001.tay
45 retry
46 policy
47 end a run
48 retry
49 harm
50 end a run
51 stop
52 retry
53 harm
54 worker dies
55 harm
56 end a run
57 stop
58 end a run
59 end a run
60 enqueue
61 enqueue
62 time passes
63 enqueue
64 retry
65 end a run
66 time passes
67 end a run
68 operator: salvage; kill; interrupted repair
69 hours pass
70 operator
71 harm: zeroed sector in 00000000000000000001.tay
72 harm
73 end a run
74 disk
75 retry
76 harm
77 end a run
78 backup
79 end a run
80 retry
81 time passes
82 retry
83 end a run
84 worker dies
85 backup
86 enqueue
87 end a run
88 operator: salvage
89 enqueue
90 harm: zeroed sector in .varve-policies
91 end a run
92 enqueue
93 operator: policies deleted
94 release held jobs
95 enqueue
96 end a run
97 harm: unreadable sector in 00000000000000000001.tay
98 retry
99 worker dies
100 end a run
101 time passes
102 operator: salvage --skip-unreadable; salvage
103 operator
104 disk
105 end a run
106 operator
107 harm: unreadable sector in 00000000000000000001.tay
108 end a run
109 end a run
110 end a run
111 enqueue
112 end a run
113 enqueue
114 enqueue
115 end a run
116 enqueue
117 end a run
118 time passes
119 enqueue
120 end a run
121 operator: repair on a full disk; restore
122 end a run
123 retry
124 enqueue
125 end a run
126 end a run
127 end a run
128 harm: flipped bit in .varve-policies
129 operator: policies deleted
130 harm: shortened file in 00000000000000000001.tay
131 enqueue
132 backup: pruning
133 operator: restore
1030 release held jobs
134 enqueue
135 compact: compaction
136 operator
137 disk
138 harm: unreadable sector in 00000000000000000002.tay
139 retry
140 stop
141 release held jobs
142 backup
143 operator: salvage --skip-unreadable; salvage
144 enqueue
145 time passes
146 backup: good backup
147 harm: unreadable sector in .varve-errors
148 hours pass
149 end a run
150 crash: power failure
151 compact: compaction
152 policy
153 enqueue
154 end a run
155 backup
156 compact: compaction
157 time passes
158 enqueue
159 cancel
160 time passes
161 operator: salvage --skip-unreadable; salvage
162 cancel
163 policy
164 backup: good backup
165 operator
166 retry
167 end a run
168 end a run
169 operator
170 retry
171 end a run
172 hours pass
173 end a run
174 disk
175 cancel
176 enqueue
177 end a run
178 backup: pruning
179 operator
180 operator: restore
181 enqueue
182 end a run
183 enqueue
184 crash: kill
185 harm: unreadable sector in .varve-held
186 rotate
187 harm
188 harm
189 enqueue
190 harm
191 retry
192 harm
193 retry
194 end a run
195 enqueue
196 disk
197 enqueue
198 time passes
199 time passes
finish: salvage --skip-unreadable; salvage

life queue
seed 1480
operator verify
shows salvage
0 retry
1 disk
2 enqueue
3 time passes
4 end a run
5 enqueue
6 operator
7 time passes
8 end a run
9 cancel
10 enqueue
11 stop
12 enqueue
13 crash: kill
14 operator
15 backup: good backup
16 crash: kill
17 end a run
18 time passes
19 harm: missing file in 00000000000000000001.tay
20 operator: salvage --fill-unproven; salvage
21 operator
22 disk
23 operator
24 release held jobs
25 end a run
26 enqueue
27 end a run
28 crash: power failure
29 release held jobs
30 crash: failed compaction; power failure
31 worker dies
32 rotate
33 backup
34 cancel
35 harm: shortened file in 00000000000000000001.tay
36 enqueue
37 retry
38 rotate
39 operator: salvage --fill-unproven; salvage; repair on a full disk
40 retry
41 operator
42 enqueue
43 time passes
44 operator
45 end a run
46 operator
47 retry
48 time passes
49 end a run
50 time passes
51 backup: good backup
52 end a run
53 end a run
54 enqueue
55 enqueue
56 policy
57 cancel
58 operator
59 harm: missing file in .varve-held
60 retry
61 enqueue
62 policy
63 end a run
64 end a run
65 end a run
66 end a run
67 operator
68 end a run
69 harm: shortened file in 00000000000000000001.tay
70 operator: restore
71 enqueue
72 enqueue
73 release held jobs
74 end a run
75 end a run
76 worker dies
77 harm: zeroed sector in 00000000000000000001.tay
78 harm: shortened file in MANIFEST
79 release held jobs
80 end a run
81 end a run
82 harm
83 backup
84 enqueue
85 retry
86 operator: salvage --fill-unproven; salvage --renumber; salvage
87 operator
88 time passes
89 retry
90 release held jobs
91 end a run
92 release held jobs
93 end a run
94 end a run
95 harm: overwritten sector in 00000000000000000001.tay
96 time passes
97 backup
98 enqueue
99 compact: failed compaction
100 enqueue
101 backup
102 end a run
103 enqueue
104 time passes
105 enqueue
106 end a run
107 operator: salvage; jobs recovered
108 operator: restore
109 hours pass
110 operator
111 retry
112 enqueue
113 operator
114 policy
115 retry
116 retry
117 enqueue
118 harm: emptied file in 00000000000000000001.tay
119 end a run
120 release held jobs
121 harm
122 end a run
123 enqueue
124 end a run
125 time passes
126 end a run
127 retry
128 end a run
129 time passes
130 time passes
131 operator: salvage
132 retry
133 disk
134 end a run
135 cancel
136 backup
137 end a run
138 worker dies
139 end a run
140 time passes
141 end a run
142 time passes
143 stop
144 enqueue
145 backup
146 disk
147 crash: power failure
148 end a run
149 end a run
150 harm: shortened file in 00000000000000000001.tay
151 end a run
152 end a run
153 enqueue
154 end a run
155 policy
156 enqueue
157 enqueue
158 policy
159 end a run
160 policy
161 cancel
162 end a run
163 operator
164 time passes
165 enqueue
166 enqueue
167 enqueue
168 backup: good backup
169 end a run
170 end a run
171 backup: good backup
172 enqueue
173 operator
174 operator
175 retry
176 stop
177 enqueue
178 operator
179 end a run
180 enqueue
181 operator
182 compact: compaction
183 retry
184 end a run
185 operator
186 stop
187 operator: restore
188 backup: pruning
189 enqueue
190 operator
191 release held jobs
192 operator
193 operator
194 operator
195 enqueue
196 end a run
197 cancel
198 end a run
199 cancel
finish: restore

life queue
seed 1503
operator verify
shows salvage
0 operator
1 enqueue
2 retry
3 enqueue
4 harm: missing file in 00000000000000000001.tay
5 end a run
6 compact
7 operator: salvage
8 time passes
9 cancel
10 operator
11 time passes
12 retry
13 retry
14 harm: emptied file in STORE-V2
15 backup
16 cancel
17 harm
18 harm
19 worker dies
20 worker dies
21 end a run
22 backup
23 disk
24 operator: salvage
25 crash: failed compaction; power failure
26 operator
27 cancel
28 harm: unreadable sector in CURRENT
29 backup
30 operator: salvage --skip-unreadable; salvage
31 end a run
32 end a run
33 rotate
34 end a run
35 time passes
36 backup: good backup
37 end a run
38 enqueue
39 end a run
40 crash: kill
41 retry
42 enqueue
43 backup: good backup
44 cancel
45 operator
46 disk
47 cancel
48 enqueue
49 harm: missing file in 00000000000000000001.tay
50 harm
51 enqueue
52 end a run
53 end a run
54 time passes
55 enqueue
56 retry
57 end a run
58 end a run
59 retry
60 time passes
61 end a run
62 policy
63 operator: salvage --fill-unproven; salvage
64 end a run
65 retry
66 disk
67 end a run
68 stop
69 time passes
70 backup
71 enqueue
72 operator
73 end a run
74 operator
75 disk
76 compact: compaction
77 operator: restore
1081 release held jobs
78 retry
79 disk
80 end a run
81 enqueue
82 retry
83 end a run
84 enqueue
85 cancel
86 end a run
87 retry
88 rotate
89 crash: kill
90 end a run
91 harm: shortened file in 00000000000000000001.tay
92 disk
93 end a run
94 backup
95 time passes
96 operator: salvage --fill-unproven; salvage; repair on a full disk
97 enqueue
98 harm: emptied file in .varve-errors
99 end a run
100 end a run
101 end a run
102 harm
103 end a run
104 end a run
105 rotate
106 worker dies
107 release held jobs
108 backup: pruning
109 operator
110 enqueue
111 release held jobs
112 enqueue
113 end a run
114 harm: overwritten sector in 00000000000000000001.tay
115 harm
116 operator: complete fill; salvage
117 backup: pruning
118 end a run
119 operator
120 time passes
121 crash: kill
122 backup: pruning
123 crash: kill
124 end a run
125 cancel
126 compact: compaction
127 enqueue
128 end a run
129 end a run
130 end a run
131 enqueue
132 harm
133 release held jobs
134 disk
135 operator
136 end a run
137 time passes
138 disk
139 enqueue
140 enqueue
141 end a run
142 end a run
143 operator
144 worker dies
145 end a run
146 backup: pruning
147 end a run
148 enqueue
149 backup: pruning
150 end a run
151 end a run
152 enqueue
153 harm: missing file in 00000000000000000001.tay
154 end a run
155 operator: complete fill; salvage
156 time passes
157 end a run
158 operator
159 enqueue
160 end a run
161 harm: zeroed sector in 00000000000000000001.tay
162 operator: complete fill; salvage
163 enqueue
164 enqueue
165 operator
166 harm: zeroed sector in 00000000000000000001.tay
167 enqueue
168 cancel
169 end a run
170 enqueue
171 compact: failed compaction
172 hours pass
173 worker dies
174 end a run
175 end a run
176 retry
177 cancel
178 operator: complete fill; salvage; power failure; interrupted repair
179 rotate
180 backup: pruning
181 end a run
182 stop
183 enqueue
184 enqueue
185 crash: power failure
186 compact: compaction
187 worker dies
188 operator
189 worker dies
190 retry
191 operator
192 release held jobs
193 end a run
194 time passes
195 end a run
196 time passes
197 end a run
198 worker dies
199 end a run
finish: restore
