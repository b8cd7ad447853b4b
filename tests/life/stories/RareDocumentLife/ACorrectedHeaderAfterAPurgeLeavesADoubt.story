life document
seed 25500105
operator verify
shows corrected a header after a purge
0 change: created
2 change
3 sync
4 change
5 harm: emptied file in shop
6 change
7 inspect
8 change
9 refresh
10 transaction
11 backup
12 inspect
13 change
15 repair: given up; created
16 backup: backup verified
17 change
18 change
19 close
20 harm: flipped bit in shop
21 repair
22 harm: flipped bit in shop
23 repair
26 change
27 close
28 refresh
29 crash: power failure
30 flush
31 backup: backup verified
33 close
34 refresh
36 harm: zeroed sector in shop
37 refresh
38 purge
39 refresh
40 change
41 change
42 change
43 compact
44 flush
45 backup: backup verified
46 crash: power failure
47 change
48 crash: kill
49 change
50 change
51 repair
52 change
53 refresh
54 change
55 review
56 close
57 crash: power failure
58 backup: backup verified
59 disk
60 refresh
61 harm: zeroed sector in shop
62 disk
63 sync
64 review
65 backup: backup verified
66 refresh
67 change
68 close
69 flush
70 flush
71 change
72 disk
73 change
74 change
75 close
76 crash: kill
77 purge
78 repair
80 sync
81 change
82 disk
83 backup
84 flush
85 transaction
86 transaction
87 sync
88 refresh
89 change
90 crash: kill
91 disk
92 backup: backup verified
93 change
94 change
95 change
96 inspect
97 sync
98 close
99 transaction
100 change
101 sync
102 change
103 change
104 backup: backup verified
107 change
108 review
109 change
110 harm: zeroed sector in shop
111 refresh
112 sync
113 change
114 change
115 backup
116 change
117 purge
118 harm: flipped bit in shop
119 sync
120 change
121 refresh
122 change
123 change
124 refresh
125 disk
126 repair: salvaged
127 disk
129 refresh
130 flush
131 flush
132 flush
133 transaction
134 change
135 crash: kill
136 harm: zeroed sector in shop
137 repair
138 sync
139 harm: overwritten sector in shop
140 repair
141 flush
142 flush
143 change
144 change
145 harm: unreadable sector in shop
146 repair
147 harm: flipped bit in shop
148 repair: salvaged
149 backup: backup held
finish
