life document
seed 31000104
operator verify
shows purge during damage
0 repair: created
1 repair
2 purge
3 refresh
4 change
5 backup: backup verified
6 harm: zeroed sector in shop
7 transaction
8 inspect
9 sync
10 disk
11 flush
12 disk
13 inspect
14 harm: zeroed sector in shop
15 refresh
16 flush
17 backup
18 purge
19 refresh
20 sync
21 close
22 backup: backup held
23 change
24 change
25 close
26 compact
27 change
28 repair
29 refresh
30 flush
31 compact
32 repair
33 repair
34 change
35 refresh
36 close
37 flush
38 close
39 repair
40 inspect
41 backup: backup verified
42 change
43 change
44 sync
45 change
46 crash: kill
47 repair
48 change
49 change
50 change
51 repair
52 close
53 transaction
54 purge
55 flush
56 repair
57 close
58 repair
59 backup: backup verified
60 change
61 inspect
62 backup: backup verified
63 change
64 harm: zeroed sector in shop
65 crash: kill
66 transaction
67 change
68 change
69 review
70 backup: backup verified
71 flush
72 repair
73 flush
74 flush
75 harm: zeroed sector in shop
76 change
77 crash: power failure
78 close
79 repair: salvaged; filled
80 change
81 sync
82 repair
83 crash: kill
84 refresh
85 change
86 change
87 change
88 change
89 refresh
90 refresh
91 close
92 backup: backup verified
93 change
94 repair
95 change
96 flush
97 change
98 change
99 change
100 harm: unreadable sector in shop
101 harm: zeroed sector in shop
102 change
103 repair: advised --skip-unreadable; salvaged
104 crash: power failure
105 change
106 harm: flipped bit in shop
107 disk
108 inspect
109 flush
110 backup: backup held
111 refresh
112 disk
113 repair
114 change
115 harm: flipped bit in shop
116 flush
117 inspect
118 transaction
119 inspect
120 transaction
121 close
122 change
123 flush
124 backup: backup verified
125 change
126 harm: flipped bit in shop
127 change
128 backup: backup verified
129 change
130 transaction
131 close
132 purge
133 disk
134 transaction
135 repair
136 flush
137 harm: zeroed sector in shop
138 transaction
139 backup: backup verified
140 crash: kill
141 flush
142 disk
143 refresh
144 flush
145 sync
146 transaction
147 backup
148 purge
149 change
finish
