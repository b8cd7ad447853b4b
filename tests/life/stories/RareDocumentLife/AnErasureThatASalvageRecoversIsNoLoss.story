life document
seed 25200184
operator repair
shows salvaged what the writer had passed over
0 sync: created
1 harm: flipped bit in shop
2 sync
3 refresh
4 transaction
5 change
6 crash: power failure
7 harm: zeroed sector in shop
8 disk
9 disk
10 crash: kill
11 crash: kill
12 change
13 disk
14 change
15 flush
16 change
17 harm: shortened file in shop
18 change
19 change
21 sync
22 change
23 change
24 refresh
25 disk
26 refresh
28 backup
29 flush
30 change
31 change
32 change
33 sync
34 change
35 transaction
36 backup
37 change
38 repair: given up; created
39 backup: backup verified
40 change
41 change
42 backup: backup verified
44 change
45 change
47 change
48 change
49 change
50 change
51 inspect
52 refresh
53 refresh
54 harm: emptied file in shop
55 transaction
56 repair: restored
59 refresh
61 transaction
62 change
63 backup: backup verified
64 review
65 change
66 crash: kill
67 crash: power failure
69 purge
70 transaction
71 crash: power failure
72 change
73 backup: backup verified
74 close
75 review
76 refresh
78 disk
79 change
80 inspect
81 refresh
82 change
83 harm: flipped bit in shop
84 change
85 change
86 harm: flipped bit in shop
87 change
88 crash: kill
89 change: went back
91 crash: kill
92 transaction
93 change
94 disk
95 disk
96 sync
97 repair: repair by salvage; harmless repair
98 backup: backup verified
99 refresh
100 purge
101 flush
102 refresh
103 change
104 change
105 backup: backup verified
106 backup: backup verified
107 crash: kill
108 disk
110 backup: backup verified
111 compact
112 close
113 backup: backup verified
114 disk
115 crash: kill
116 disk
117 change
118 inspect
119 backup: backup verified
120 crash: kill
121 inspect
122 disk
123 refresh
124 change
125 sync
126 crash: kill
127 change
128 transaction
129 harm: missing file in shop
130 refresh
131 change: created
132 repair
134 backup: backup held
135 inspect
136 change
137 crash: kill
138 backup: backup verified
139 inspect
140 change
141 transaction
142 change
143 sync
144 close
145 inspect
146 flush
147 crash: power failure
148 backup: backup verified
149 refresh
finish
