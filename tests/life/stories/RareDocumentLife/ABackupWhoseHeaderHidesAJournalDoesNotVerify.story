life document
seed 17000030
operator repair
shows pruning after a repair without a loss
shows limit: damaged journal
0 refresh: created
1 change
2 flush
3 change
4 refresh
5 inspect
7 crash: power failure
8 refresh
9 refresh
10 crash: kill
11 harm: flipped bit in shop
12 repair
13 change
14 change
16 change
17 refresh
18 backup: backup verified
19 change
20 change
21 purge
22 backup: backup verified
23 crash: power failure
24 harm: missing file in shop
26 change: created
27 refresh
28 flush
29 change
30 repair
31 change
32 harm: unreadable sector in shop
33 backup
34 transaction
35 review
36 close
37 repair
38 change
39 harm: emptied file in shop
40 crash: power failure
41 repair: repair by restore; harmful repair
43 refresh
44 refresh
46 refresh
47 crash: power failure
49 backup: backup verified
50 refresh
51 change
54 backup: backup verified
55 refresh
56 sync
57 crash: power failure
59 sync
60 backup: backup verified
61 disk
62 disk
64 transaction
65 backup
66 backup
67 refresh
69 backup
70 sync
71 backup
72 disk
73 refresh
74 change
75 change
76 flush
77 change
78 change
79 crash: kill
80 harm: zeroed sector in shop
81 refresh
82 change
83 crash: kill
84 purge
85 transaction
86 change
87 flush
88 harm: unreadable sector in shop
89 harm: unreadable sector in shop
90 change
91 change
92 change
93 change
94 refresh
95 refresh
96 repair: repair by salvage; harmful repair
97 inspect
99 change
100 change
101 change
102 harm: zeroed sector in shop
103 refresh
104 change
105 crash: kill
106 transaction
107 change
108 change
109 refresh
110 backup: backup held
111 harm: flipped bit in shop
112 change
113 sync
114 transaction
115 change
116 change
117 harm: flipped bit in shop
118 backup
119 change
120 transaction
121 close
122 repair: repair by fill; harmless repair
123 flush
124 close
125 change
126 refresh
127 change
129 transaction
130 change
131 flush
132 change
133 change
134 transaction
136 transaction
138 backup: backup verified
139 change
140 refresh
141 change
142 backup: backup verified
143 refresh
145 flush
146 transaction
147 change
148 change
149 refresh
finish
