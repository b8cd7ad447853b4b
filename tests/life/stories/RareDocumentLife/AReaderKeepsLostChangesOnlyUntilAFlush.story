life document
seed 25400127
operator verify
shows limit: reader of a damaged journal
shows limit: damage that ends without a repair
0 sync: created
1 change
2 change
3 disk
4 change
5 crash: kill
6 backup
7 inspect
8 change
9 transaction
10 crash: power failure
11 change
12 change
13 transaction
14 disk
15 inspect
16 harm: flipped bit in shop
17 change
18 repair: salvaged
19 harm: unreadable sector in shop
20 repair: advised --skip-unreadable; salvaged
21 refresh
22 harm: flipped bit in shop
23 repair
24 change
25 backup: backup verified
26 refresh
27 harm: overwritten sector in shop
28 change
29 close
30 repair
31 harm: zeroed sector in shop
32 sync
33 backup: backup verified
34 purge
35 crash: kill
36 backup: backup verified
37 transaction
38 harm: emptied file in shop
39 change
40 change
41 refresh
42 backup
43 repair: restored
44 sync
45 refresh
46 change
47 backup: backup verified
48 harm: zeroed sector in shop
49 change
50 backup
51 transaction
52 flush
53 sync
54 flush
55 inspect
56 change
57 close
58 refresh
59 repair
60 transaction
62 flush
63 refresh
64 backup: backup held
65 change
66 close
67 backup: backup verified
68 compact
69 inspect
70 change
72 sync
73 close
74 refresh
76 change
77 sync
78 change
80 inspect
81 inspect
82 backup: backup verified
83 harm: flipped bit in shop
84 change
85 harm: unreadable sector in shop
86 refresh
87 repair: restored
88 change
89 sync
90 change
91 sync
92 change
93 inspect
94 review
95 change
96 disk
97 refresh
98 flush
100 disk
101 backup
102 close
103 change
104 inspect
105 sync
106 backup
107 refresh
108 harm: flipped bit in shop
109 repair: restored
110 refresh
111 backup: backup verified
112 change
113 refresh
114 harm: unreadable sector in shop
115 change
116 transaction
117 transaction
118 harm: flipped bit in shop
119 sync
120 flush
121 crash: power failure
122 repair: advised --skip-unreadable; salvaged
124 change
125 change
126 sync
127 refresh
128 backup: backup held
129 transaction
130 crash: power failure
131 refresh
132 refresh
133 crash: kill
134 change
135 disk
136 harm: flipped bit in shop
137 backup
138 repair: salvaged; filled
141 sync
142 sync
143 change
144 close
145 disk
146 harm: missing file in shop
147 disk
148 refresh
149 harm
finish: restored
