life document
seed 920014
operator repair
shows harmless repair
shows limit: backup before a power failure
0 close: created
1 change
2 refresh
3 crash: kill
4 change
5 change
7 crash: kill
10 refresh
11 crash: power failure
12 harm: overwritten sector in shop
13 change
14 change
15 change
16 crash: power failure
17 repair: repair by salvage; harmful repair
18 refresh
19 change
20 disk
21 refresh
23 disk
24 change
25 backup: backup verified
26 change
27 backup: backup verified
28 change
29 refresh
30 backup: backup verified
32 change
33 change
34 backup: backup verified
35 change
36 change
37 transaction
38 crash: power failure
39 refresh
41 transaction
42 change
43 inspect
44 harm: zeroed sector in shop
45 compact
46 repair: repair by salvage; harmless repair
48 refresh
49 change
50 backup: backup verified
51 inspect
52 close
53 refresh
54 inspect
56 review
57 refresh
59 harm: flipped bit in shop
60 inspect
62 harm: emptied file in shop
63 repair: repair by restore; harmful repair
65 change
66 disk
67 change
69 purge
70 disk
71 change
72 refresh
74 refresh
75 change
76 close
77 harm: shortened file in shop
78 crash: kill
79 change
80 repair: restored
82 change
84 change
88 backup: backup verified
89 change
90 refresh
91 inspect
92 change
93 crash: power failure
94 refresh
95 backup: backup held
96 change
97 inspect
98 transaction
99 backup: backup verified
100 flush
101 inspect
102 backup: backup verified
103 change
104 backup: backup verified
105 change
106 change
107 change
108 purge
109 inspect
110 change
111 change
112 change
114 inspect
115 change
116 disk
117 transaction
118 flush
119 inspect
120 purge
121 disk
122 inspect
123 refresh
124 change
125 disk
126 change
127 inspect
128 refresh
129 harm: flipped bit in shop
130 change
131 change
132 flush
133 repair: repair by salvage; harmless repair
134 inspect
135 disk
137 compact
138 close
139 backup
141 flush
142 disk
144 backup: backup verified
145 change
146 crash: kill
147 refresh
149 change
finish
