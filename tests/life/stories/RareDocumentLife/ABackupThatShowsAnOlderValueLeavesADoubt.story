life document
seed 31000084
operator repair
shows backup shows an older value
0 flush: created
1 close
2 sync
3 crash: power failure
5 disk
6 change
7 transaction
8 harm: missing file in shop
9 harm
10 change: created
11 change
12 sync
13 repair
14 refresh
16 change
17 compact
18 crash: power failure
19 flush
20 backup: backup verified
22 refresh
23 disk
24 close
26 change
27 close
30 inspect
33 sync
34 backup
35 backup
36 transaction
37 refresh
38 close
39 change
40 change
41 crash: kill
43 backup
44 transaction
46 harm: flipped bit in shop
47 close
48 harm: zeroed sector in shop
49 inspect
50 harm: overwritten sector in shop
51 backup
52 refresh
53 change
54 change
55 backup
56 repair: repair by fill; harmless repair
57 flush
58 inspect
59 sync
60 change
61 change
62 change
63 transaction
64 refresh
65 harm: zeroed sector in shop
66 inspect
67 backup: backup verified
68 transaction
69 sync
70 sync
71 repair
72 flush
73 harm: flipped bit in shop
74 change
75 harm: flipped bit in shop
76 repair
77 transaction
78 sync
79 crash: kill
80 flush
82 change
83 harm: flipped bit in shop
84 purge
85 harm: flipped bit in shop
86 backup
87 disk
88 change
89 flush
90 repair: repair by salvage; harmless repair
92 refresh
93 crash: power failure
94 flush
95 sync
97 crash: kill
99 transaction
100 refresh
101 close
102 transaction
103 backup: backup verified
104 change
105 change
106 harm: zeroed sector in shop
107 change
108 backup: backup held
109 backup: backup verified
110 harm: zeroed sector in shop
111 change
112 crash: kill
113 flush
114 refresh
115 refresh
116 change
117 refresh
118 sync
119 repair: repair by fill; harmless repair
120 disk
121 refresh
122 change
123 flush
124 refresh
125 change
126 inspect
127 refresh
128 harm: zeroed sector in shop
129 harm: overwritten sector in shop
130 disk
131 repair: consent to discard; repair by restore; harmful repair
134 backup: backup held
137 change
138 harm: zeroed sector in shop
139 refresh
140 flush
141 change
142 close
144 change
145 change
146 refresh
147 refresh
148 backup
149 change
finish: repair by salvage; harmful repair
