life document
seed 211628614
operator repair
shows limit: damage that ends without a repair
9 change: created
10 change
11 crash: power failure
12 harm: zeroed sector in shop
13 close
14 harm: shortened file in shop
15 inspect
16 transaction: went back
17 harm: emptied file in shop
54 refresh
55 change
56 change
57 change
58 change
59 repair: given up; created
60 disk
61 repair
62 refresh
63 backup
64 change
65 backup
66 change
67 crash: kill
68 close
69 close
70 repair
71 repair
72 change
73 change
74 transaction
75 repair
76 disk
77 crash: power failure
78 change
79 backup: backup verified
80 refresh
81 change
82 sync
83 change
84 inspect
85 change
86 change
87 transaction
88 refresh
89 transaction
108 change
109 crash: kill
110 transaction
111 crash: kill
112 backup: backup verified
113 refresh
114 flush
115 change
116 harm: flipped bit in shop
117 disk
118 change
119 harm: flipped bit in shop
120 refresh
121 inspect
122 change
123 sync
124 harm: overwritten sector in shop
125 change
126 backup
127 close
128 crash: kill
129 change
130 close
131 inspect
132 refresh
133 repair
134 transaction
135 harm: zeroed sector in shop
136 disk
137 transaction
138 refresh
139 flush
140 flush
141 close
142 refresh
143 repair
144 repair
145 transaction
146 transaction
147 refresh
148 refresh
149 backup: backup held
finish
