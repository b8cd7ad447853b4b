life document
seed 14200127
operator repair
shows shortened file
0 change: created
1 change
3 change
4 change
5 close
6 transaction
7 change
8 change
9 refresh
10 sync
11 crash: kill
12 flush
13 inspect
14 refresh
15 sync
16 change
17 change
19 inspect
21 change
22 backup: backup verified
23 change
24 flush
25 refresh
27 harm: shortened file in shop
28 disk
29 harm: zeroed sector in shop
30 flush
31 sync
32 close
33 change
34 harm: overwritten sector in shop
35 change
36 change
37 crash: kill
38 harm: flipped bit in shop
39 sync
40 repair: repair by fill; harmless repair
41 change
42 disk
43 inspect
44 close
45 crash: power failure
46 flush
47 change
48 crash: power failure
49 harm: flipped bit in shop
50 flush
51 compact
52 refresh
53 backup: backup verified
54 change
55 change
56 harm: unreadable sector in shop
57 change
58 repair
59 transaction
60 refresh
61 flush
62 refresh
63 backup: backup verified
64 purge
65 refresh
66 refresh
67 transaction
69 refresh
70 change
71 close
72 change
73 harm: emptied file in shop
74 repair: repair by restore; harmful repair
75 flush
77 change
78 change
79 flush
80 inspect
82 change
83 review
84 backup: backup verified
85 change
86 transaction
87 transaction
88 close
89 refresh
90 transaction
91 change
93 transaction
94 transaction
95 change
96 refresh
97 backup: backup verified
98 change
99 change
100 harm: shortened file in shop
101 change
102 sync
103 change
104 change
105 repair: repair by salvage; harmful repair
108 disk
109 backup: backup held
110 harm: zeroed sector in shop
111 change
112 close
113 inspect
114 change
115 change
116 repair
117 change
118 transaction
119 sync
120 change
121 close
123 change
124 disk
125 change
126 sync
127 inspect
128 refresh
129 change
130 transaction
131 change
132 change
133 change
134 crash: kill
135 change
136 crash: kill
137 change
138 harm: overwritten sector in shop
139 flush
140 repair: repair by salvage; harmless repair
141 harm: emptied file in shop
142 repair: restored
144 refresh
145 inspect
146 transaction
147 refresh
148 backup: backup verified
149 crash: kill
finish
