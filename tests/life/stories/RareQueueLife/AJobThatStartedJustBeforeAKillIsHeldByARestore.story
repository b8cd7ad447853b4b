life queue
seed 124374940
operator repair
6 operator
7 enqueue
131 end a run
132 disk
133 harm: missing file in STORE
134 worker dies
135 time passes
136 enqueue
137 harm
138 enqueue
141 end a run
142 operator: repair on a full disk; repair by salvage; harmless repair
143 enqueue
144 time passes
145 backup: good backup
146 operator
147 enqueue
148 backup: good backup
149 crash: kill
150 crash: kill
151 operator: restore
152 rotate
153 enqueue
154 time passes
155 disk
166 time passes
167 end a run
168 enqueue
169 release held jobs
finish: restore
