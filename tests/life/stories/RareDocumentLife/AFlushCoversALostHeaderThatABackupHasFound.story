life document
seed 60124
operator repair
shows purge during damage
0 inspect: created
1 close
2 harm: zeroed sector in shop
3 change
4 repair
5 inspect
7 flush
8 refresh
9 change
10 transaction
11 inspect
13 transaction
14 crash: kill
15 harm: flipped bit in shop
16 transaction
17 crash: power failure
18 refresh
19 change
20 disk
21 flush
22 change
23 repair
24 transaction
25 inspect
26 purge
27 backup: backup verified
28 change
29 change
30 refresh
33 crash: kill
34 flush
35 change
36 change
37 change
38 change
39 flush
40 flush
41 harm: flipped bit in shop
42 repair
43 refresh
44 change
45 change
46 crash: power failure
47 harm: zeroed sector in shop
48 backup: backup verified
50 backup: backup verified
51 inspect
52 change
53 crash: kill
54 refresh
55 transaction
56 refresh
57 flush
58 compact
59 flush
60 change
61 backup: backup verified
62 change
63 refresh
64 harm: unreadable sector in shop
65 crash: kill
66 sync
67 change
68 change
69 purge
70 backup: backup verified
71 harm: overwritten sector in shop
72 refresh
73 backup
74 disk
75 transaction
76 flush
77 change
78 backup: backup held
79 change
80 repair: repair by fill; harmless repair
82 transaction
83 backup: backup verified
84 transaction
85 backup: backup verified
86 transaction
87 change
88 close
89 harm: unreadable sector in shop
90 backup
91 change
92 change
93 change
94 inspect
95 harm: overwritten sector in shop
96 repair: repair by salvage; harmless repair
97 backup: backup verified
99 refresh
100 change
101 change
102 sync
103 disk
104 crash: kill
106 refresh
107 refresh
108 backup
110 refresh
111 harm: overwritten sector in shop
112 crash: power failure
113 inspect
114 change
115 change
116 compact
117 harm: overwritten sector in shop
118 flush
119 change
120 inspect
121 refresh
122 backup
123 refresh
124 disk
125 flush
126 disk
127 review
128 change
129 compact
130 purge
131 refresh
132 inspect
133 flush
134 change
135 change
136 flush
137 transaction
138 change
139 repair: repair by salvage; harmful repair
142 harm: flipped bit in shop
143 harm: flipped bit in shop
144 change
145 refresh
146 change
147 repair: repair by salvage; harmless repair
149 backup: backup held
finish
