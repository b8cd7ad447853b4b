life document
seed 14200383
operator verify
shows shortened file
0 backup: created; backup verified
1 transaction
2 crash: power failure
3 change
5 refresh
6 refresh
7 refresh
9 change
10 transaction
12 change
13 inspect
14 change
16 change
17 backup: backup verified
18 change
19 change
21 backup: backup verified
22 harm: shortened file in shop
23 disk
24 harm: unreadable sector in shop
25 backup
26 sync
27 harm: zeroed sector in shop
29 disk
30 repair: advised --fill-unproven; salvaged
32 change
33 close
34 crash: power failure
35 backup: backup held
36 change
37 transaction
38 harm: flipped bit in shop
39 sync
40 refresh
41 close
43 review
44 backup: backup verified
45 change
46 inspect
47 change
48 crash: kill
49 transaction
50 disk
51 repair
52 refresh
53 change
56 purge
57 transaction
58 close
59 flush
60 inspect
61 flush
62 sync
63 crash: power failure
65 flush
66 review
67 transaction
68 sync
70 refresh
71 sync
72 harm: flipped bit in shop
73 backup: backup verified
74 inspect
75 change
76 close
77 refresh
78 review
79 compact
80 refresh
81 sync
82 change
83 change
84 sync
85 change
86 change
87 change
88 change
89 harm: overwritten sector in shop
90 transaction
91 change
92 change
93 repair
94 harm: zeroed sector in shop
95 change
96 disk
97 change
98 transaction
99 crash: power failure
100 crash: power failure
101 flush
102 refresh
103 transaction
104 flush
106 refresh
107 refresh
108 change
109 change
110 flush
111 flush
112 sync
113 inspect
114 refresh
115 backup
116 transaction
117 sync
118 repair: restored
119 disk
120 harm: flipped bit in shop
121 crash: kill
122 inspect
123 refresh
124 harm: zeroed sector in shop
125 flush
126 change
127 backup
128 change
129 change
130 change
131 change
132 harm: unreadable sector in shop
133 refresh
134 backup
135 sync
136 change
137 compact
138 inspect
139 sync
140 backup
141 backup
142 change
143 inspect
144 change
145 flush
146 repair: advised --skip-unreadable; salvaged
147 sync
148 change
finish
