life queue
seed 940198
operator repair
shows damage to a side file
0 enqueue
1 end a run
2 enqueue
3 end a run
4 enqueue
5 operator
6 enqueue
7 rotate
8 enqueue
9 retry
10 enqueue
11 end a run
12 operator
13 operator
14 enqueue
15 end a run
16 end a run
17 harm
18 retry
19 end a run
20 harm: emptied file in MANIFEST
21 disk
22 enqueue
23 end a run
24 policy
25 time passes
26 end a run
27 enqueue
28 enqueue
29 end a run
30 time passes
31 end a run
32 enqueue
33 enqueue
34 end a run
35 crash
36 end a run
37 end a run
38 backup
39 end a run
40 end a run
41 compact
42 enqueue
43 operator: repair on a full disk; repair by salvage; harmful repair
44 enqueue
45 enqueue
46 harm: zeroed sector in 00000000000000000001.tay
47 compact: failed compaction
48 end a run
49 harm
50 disk
51 end a run
52 end a run
53 enqueue
54 enqueue
55 enqueue
56 end a run
57 release held jobs
58 end a run
59 harm
60 rotate
61 operator: repair on a full disk; repair by salvage; harmful repair
62 enqueue
63 end a run
64 end a run
65 backup: good backup
66 cancel
67 disk
68 operator
69 end a run
70 end a run
71 compact: failed compaction
72 operator
73 end a run
74 rotate
75 disk
76 time passes
77 time passes
78 policy
79 end a run
80 backup: good backup
81 time passes
82 end a run
83 enqueue
84 time passes
85 retry
86 harm: missing file in 00000000000000000002.tay
87 enqueue
88 time passes
89 hours pass
90 end a run
91 policy
92 rotate
93 operator: consent to unproven data; repair by fill; harmful repair
94 release held jobs
95 time passes
96 cancel
97 policy
98 end a run
99 end a run
100 end a run
101 enqueue
102 end a run
103 backup: pruning
104 end a run
105 crash: kill
106 end a run
107 crash: kill
108 end a run
109 enqueue
110 end a run
111 disk
112 time passes
113 end a run
114 time passes
115 operator
116 retry
117 backup
118 end a run
119 worker dies
120 crash: failed compaction; power failure
121 harm: shortened file in 00000000000000000001.tay
122 harm
123 retry
124 compact
125 harm: flipped bit in 00000000000000000001.tay
126 harm
127 enqueue
128 crash
129 backup
130 end a run
131 backup
132 enqueue
133 enqueue
134 enqueue
135 crash
136 disk
137 harm
138 end a run
139 operator: repair by fill; harmless repair
140 end a run
141 enqueue
142 harm: flipped bit in 00000000000000000002.tay
143 harm
144 worker dies
145 end a run
146 end a run
147 crash: kill
148 operator: repair by fill; harmless repair
149 harm: unreadable sector in MANIFEST
150 harm
151 end a run
152 enqueue
153 retry
154 cancel
155 end a run
156 worker dies
157 end a run
158 end a run
159 operator: repair by fill; harmless repair
160 enqueue
161 time passes
162 harm: zeroed sector in 00000000000000000002.tay
163 end a run
164 enqueue
165 stop
166 end a run
167 harm
168 end a run
169 end a run
170 cancel
171 stop
172 crash
173 end a run
174 operator: repair by salvage; harmful repair
175 time passes
176 enqueue
177 time passes
178 end a run
179 harm: shortened file in 00000000000000000001.tay
180 time passes
181 operator: repair by fill; harmful repair; jobs recovered
182 enqueue
183 crash: power failure
184 time passes
185 operator
186 stop
187 harm: flipped bit in 00000000000000000002.tay
188 stop
189 harm
190 cancel
191 enqueue
192 end a run
193 end a run
194 rotate
195 harm
196 harm: emptied file in .varve-held
197 hours pass
198 compact
199 cancel
finish: repair by salvage; harmful repair

life queue
seed 940030
operator repair
shows consent to unproven data
0 end a run
1 end a run
2 enqueue
3 harm: flipped bit in 00000000000000000001.tay
4 harm: flipped bit in 00000000000000000001.tay
5 enqueue
6 enqueue
7 end a run
8 end a run
9 end a run
10 rotate
11 cancel
12 stop
13 operator: repair by salvage; harmful repair
14 enqueue
15 stop
16 stop
17 end a run
18 operator
19 enqueue
20 stop
21 end a run
22 crash: kill
23 disk
24 enqueue
25 enqueue
26 enqueue
27 operator
28 compact: failed compaction
29 worker dies
30 end a run
31 harm: emptied file in MANIFEST
32 operator: repair on a full disk; repair by salvage; harmful repair
33 end a run
34 backup: good backup
35 end a run
36 end a run
37 time passes
38 release held jobs
39 stop
40 release held jobs
41 operator
42 end a run
43 end a run
44 operator
45 operator
46 harm: missing file in 00000000000000000001.tay
47 retry
48 release held jobs
49 enqueue
50 end a run
51 hours pass
52 rotate
53 enqueue
54 worker dies
55 end a run
56 harm
57 harm
58 worker dies
59 time passes
60 harm: missing file in STORE-V2
61 backup
62 retry
63 operator: repair by fill; harmless repair
64 end a run
65 release held jobs
66 end a run
67 crash: kill
68 enqueue
69 end a run
70 end a run
71 end a run
72 end a run
73 retry
74 retry
75 harm: unreadable sector in 00000000000000000002.tay
76 end a run
77 operator: repair by fill; harmless repair
78 harm: emptied file in 00000000000000000002.tay
79 crash: kill
80 harm
81 time passes
82 end a run
83 operator: consent to unproven data; repair by fill; harmful repair
84 time passes
85 enqueue
86 end a run
87 time passes
88 worker dies
89 disk
90 crash: kill
91 harm: zeroed sector in 00000000000000000002.tay
92 end a run
93 end a run
94 compact
95 stop
96 operator: repair by fill; harmless repair
97 crash: power failure
98 stop
99 cancel
100 backup: good backup
101 backup: pruning
102 end a run
103 end a run
104 retry
105 stop
106 crash: kill
107 crash: kill
108 enqueue
109 time passes
110 harm: missing file in 00000000000000000001.tay
111 harm
112 retry
113 enqueue
114 end a run
115 harm
116 end a run
117 release held jobs
118 end a run
119 enqueue
120 operator: repair by fill; harmless repair
121 harm: shortened file in 00000000000000000001.tay
122 harm: shortened file in 00000000000000000002.tay
123 release held jobs
124 end a run
125 end a run
126 retry
127 end a run
128 operator: consent to unproven data; repair by fill; harmful repair
129 crash: power failure
130 enqueue
131 backup: pruning
132 enqueue
133 end a run
134 end a run
135 disk
136 time passes
137 end a run
138 compact: failed compaction
139 operator
140 disk
141 end a run
142 policy
143 end a run
144 end a run
145 operator
146 end a run
147 worker dies
148 operator
149 enqueue
150 harm: overwritten sector in 00000000000000000001.tay
151 operator: repair by salvage; harmful repair
152 end a run
153 enqueue
154 end a run
155 end a run
156 enqueue
157 operator
158 enqueue
159 cancel
160 end a run
161 operator
162 end a run
163 harm: overwritten sector in .varve-errors
164 harm: zeroed sector in 00000000000000000001.tay
165 policy
166 policy
167 enqueue
168 stop
169 crash
170 harm
171 enqueue
172 enqueue
173 end a run
174 end a run
175 cancel
176 end a run
177 enqueue
178 rotate
179 cancel
180 end a run
181 time passes
182 enqueue
183 end a run
184 harm
185 crash
186 operator: repair by fill; harmful repair; jobs recovered
187 enqueue
188 time passes
189 end a run
190 enqueue
191 crash: power failure
192 time passes
193 retry
194 time passes
195 enqueue
196 end a run
197 end a run
198 end a run
199 enqueue
finish
