life queue
seed 119979758
operator repair
25 end a run
26 end a run
27 enqueue
28 enqueue
29 harm: zeroed sector in 00000000000000000001.tay
30 end a run
31 operator: kill; interrupted repair; repair by salvage; harmful repair; repair by salvage; harmful repair
32 end a run
33 end a run
34 operator
35 time passes
36 end a run
37 hours pass
38 time passes
39 enqueue
40 backup: good backup
41 time passes
42 end a run
43 end a run
44 cancel
45 time passes
46 enqueue
47 end a run
48 backup: good backup
49 operator
75 enqueue
76 harm: unreadable sector in CURRENT
77 operator: kill; interrupted repair; repair by fill; harmless repair; repair by fill; harmless repair
78 harm: overwritten sector in 00000000000000000002.tay
79 retry
80 operator: repair by fill; harmless repair
81 end a run
82 enqueue
83 retry
84 enqueue
85 operator
86 compact: compaction
87 operator: restore
1000 release held jobs
88 cancel
89 crash: kill
90 retry
91 backup: pruning
92 harm: shortened file in 00000000000000000003.tay
93 enqueue
94 enqueue
95 compact: compaction
96 end a run
97 enqueue
98 harm
99 operator
150 end a run
151 operator
152 end a run
153 end a run
154 operator
155 retry
156 enqueue
157 enqueue
158 end a run
159 release held jobs
160 end a run
161 cancel
162 release held jobs
163 end a run
164 operator: restore
1010 release held jobs
165 harm: zeroed sector in 00000000000000000001.tay
166 enqueue
167 operator: repair by fill; harmless repair
168 rotate
169 harm: unreadable sector in 00000000000000000003.tay
170 end a run
171 retry
184 policy
185 harm: unreadable sector in 00000000000000000003.tay
186 backup
187 end a run
188 enqueue
189 retry
190 compact
191 backup
192 enqueue
193 crash
194 operator: kill; interrupted repair; repair by salvage; harmful repair; repair by salvage; harmful repair
195 end a run
196 enqueue
197 enqueue
198 end a run
199 harm: missing file in 00000000000000000003.tay
finish
