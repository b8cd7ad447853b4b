life document
seed 60024
operator verify
shows power failure
0 change: created
1 inspect
2 harm: zeroed sector in shop
3 refresh
4 refresh
5 change
6 review
7 transaction
8 repair: salvaged
9 change
10 change
11 crash: power failure
12 backup: backup verified
13 refresh
14 disk
15 change
16 change
17 refresh
18 close
19 harm: flipped bit in shop
20 crash: power failure
21 change
22 transaction
23 change
24 change
25 flush
26 change
27 flush
28 harm: flipped bit in shop
29 transaction
30 change
31 refresh
32 sync
33 refresh
34 change
36 backup
37 refresh
39 harm: emptied file in shop
40 transaction
41 backup
42 repair: restored
43 harm: flipped bit in shop
44 change
45 sync
46 repair
47 refresh
49 change
50 sync
51 change
52 refresh
53 close
55 harm: flipped bit in shop
56 compact
57 backup: backup verified
58 change
59 flush
60 flush
61 flush
62 change
63 harm: zeroed sector in shop
64 harm: zeroed sector in shop
66 repair: restored
67 harm: flipped bit in shop
69 harm: zeroed sector in shop
70 disk
71 transaction
72 change
73 change
74 inspect
75 change
76 refresh
77 compact
78 change
79 crash: kill
80 flush
81 inspect
82 inspect
83 change
84 repair
85 change
87 refresh
88 harm: zeroed sector in shop
89 backup
90 change
91 inspect
92 crash: kill
93 change
94 change
95 repair: restored
96 crash: kill
98 sync
100 change
101 disk
102 transaction
103 refresh
104 change
105 change
106 transaction
108 change
109 harm: flipped bit in shop
110 close
111 harm: zeroed sector in shop
113 repair
114 refresh
115 sync
118 change
119 transaction
120 flush
121 flush
122 refresh
123 harm: flipped bit in shop
124 transaction
125 sync
126 change
127 change
128 inspect
129 crash: kill
130 repair
131 flush
132 change
133 change
134 refresh
135 flush
136 review
137 review
138 close
139 purge
140 sync
141 change
142 backup: backup held
143 transaction
144 close
145 review
146 change
147 change
148 disk
149 change
finish
