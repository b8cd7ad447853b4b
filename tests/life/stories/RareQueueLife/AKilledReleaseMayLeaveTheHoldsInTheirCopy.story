life queue with terms
seed 186728844
operator verify
7 enqueue
12 enqueue
13 harm: emptied file in 00000000000000000001.tay
15 operator: salvage
69 harm: zeroed sector in 00000000000000000001.tay
70 enqueue
72 enqueue
73 enqueue
75 operator: salvage
79 time passes
80 enqueue
82 harm: zeroed sector in 00000000000000000001.tay
86 end a run
87 operator: salvage --renumber; salvage
88 harm: emptied file in .varve-errors
95 enqueue
98 operator
102 policy
105 enqueue
107 release held jobs
136 enqueue
137 time passes
138 backup: good backup
142 hours pass
143 harm: overwritten sector in MANIFEST
148 operator: complete fill; salvage
149 end a run
152 disk
155 crash: kill
156 end a run
158 harm: flipped bit in 00000000000000000002.tay
160 disk
162 enqueue
166 operator: salvage --renumber; salvage
168 harm: flipped bit in 00000000000000000002.tay
170 enqueue
171 cancel
173 crash: kill
174 harm: missing file in .varve-held
finish: salvage
