life document
seed 1829
operator verify
shows salvaged what the writer had passed over
0 change: created
2 change
3 change
4 change
5 crash: kill
6 compact
7 close
8 review
10 flush
11 sync
12 refresh
14 change
15 crash: power failure
16 backup: backup verified
17 disk
18 change
19 transaction
20 close
21 review
23 inspect
24 purge
25 sync
26 review
27 inspect
28 change
29 transaction
30 change
32 inspect
33 sync
34 close
35 crash: kill
36 inspect
38 purge
39 change
40 backup: backup verified
41 harm: zeroed sector in shop
42 disk
43 flush
44 backup
45 change
46 flush
47 repair: salvaged
48 refresh
49 transaction
50 inspect
51 transaction
52 change
53 disk
54 change
55 change
56 change
58 change
59 flush
60 backup
61 crash: power failure
62 change
63 change
64 refresh
65 transaction
66 inspect
68 crash: power failure
69 change
70 backup
71 inspect
72 backup
73 backup
74 sync
75 review
76 change
78 change
79 review
80 transaction
81 backup
82 backup
83 change
84 close
85 disk
86 harm: flipped bit in shop
87 change: went back
88 crash: power failure
89 repair: salvaged
90 refresh
91 disk
92 change
93 crash: kill
94 transaction
95 change
97 change
98 inspect
99 inspect
100 harm: shortened file in shop
101 refresh
102 crash: power failure
103 crash: kill
104 inspect
105 harm: shortened file in shop
106 harm: missing file in shop
107 disk
108 backup
109 harm
110 refresh
111 change: created
112 harm: zeroed sector in shop
113 inspect
114 change
115 crash: kill
116 disk
117 flush
118 harm: zeroed sector in shop
119 disk
120 close
122 backup
123 repair: salvaged
124 transaction
125 disk
126 transaction
127 change
128 harm: zeroed sector in shop
129 repair: salvaged
130 refresh
131 inspect
132 change
133 change
135 change
136 change
137 change
138 change
139 change
140 refresh
142 change
143 change
144 harm: flipped bit in shop
145 close
146 harm: flipped bit in shop
147 repair
148 compact
149 crash: kill
finish
