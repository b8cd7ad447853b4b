life document
seed 44
operator verify
shows advised --world
0 close: created
1 crash: power failure
2 refresh
4 flush
6 backup: backup verified
7 change
8 refresh
9 change
10 change
11 crash: power failure
12 change
13 disk
14 inspect
15 disk
16 close
17 change
18 change
19 refresh
20 sync
21 change
22 compact
23 close
24 inspect
25 change
26 refresh
27 transaction
28 crash: kill
30 change
31 transaction
32 backup: backup verified
34 transaction
35 change
36 review
37 transaction
40 change
41 disk
42 harm: overwritten sector in shop
43 transaction
44 backup: backup verified
45 crash: power failure
46 repair
47 refresh
49 refresh
50 refresh
51 change
52 refresh
53 crash: kill
54 change
55 disk
56 transaction
57 change
58 backup
59 inspect
60 crash: power failure
61 flush
63 transaction
199 harm: shortened file in shop
65 change
66 refresh
67 repair: advised --world; salvaged
68 disk
69 change
70 harm: zeroed sector in shop
71 change
72 repair
73 inspect
74 transaction
76 transaction
77 disk
78 change
79 transaction
80 inspect
81 purge
83 transaction
84 change
85 crash: kill
86 harm: flipped bit in shop
87 sync
88 change
89 transaction
90 harm: flipped bit in shop
91 harm: flipped bit in shop
92 backup
93 refresh
94 sync
95 review
96 sync
97 harm: flipped bit in shop
98 transaction
99 flush
100 refresh
101 backup
102 close
103 change
104 refresh
105 change
106 harm: zeroed sector in shop
107 repair: salvaged
108 sync
109 transaction
110 change
111 change
112 crash: kill
114 transaction
115 refresh
116 close
117 harm: shortened file in shop
118 change
119 sync
120 backup
121 backup
122 change
123 crash: kill
124 change
125 flush
126 backup
127 refresh
128 harm: flipped bit in shop
129 refresh
130 crash: power failure
131 transaction
133 crash: kill
134 transaction
135 flush
136 repair: advised restore; restored
138 refresh
140 flush
141 refresh
143 refresh
144 harm: zeroed sector in shop
145 backup: backup held
146 repair
147 refresh
148 inspect
149 sync
finish
