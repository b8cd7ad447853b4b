life document
seed 50135
operator repair
shows repair by restore
0 flush: created
1 refresh
2 change
3 change
4 crash: power failure
5 disk
6 backup
7 change
8 close
9 change
10 crash: power failure
11 backup
13 flush
14 disk
15 inspect
16 refresh
17 change
18 disk
20 compact
21 refresh
22 change
23 backup: backup verified
25 change
26 change
27 backup: backup verified
28 sync
29 change
30 change
31 disk
32 change
33 disk
34 change
36 sync
37 change
38 harm: zeroed sector in shop
39 refresh
40 close
41 backup
42 refresh
43 purge
44 change
45 backup
46 crash: power failure
47 crash: power failure
49 change
50 transaction
51 backup
53 backup
54 refresh
56 crash: power failure
57 refresh
58 change
59 sync
60 refresh
61 inspect
62 change
63 change
64 change
65 flush
66 inspect
67 repair: repair by salvage; harmless repair
68 refresh
70 sync
71 close
72 harm: flipped bit in shop
73 harm: overwritten sector in shop
74 flush
75 change
76 harm: flipped bit in shop
77 change
78 change
80 harm: flipped bit in shop
81 transaction
82 harm: shortened file in shop
83 purge
84 transaction
85 harm: zeroed sector in shop
86 refresh
87 change
88 change
89 harm: zeroed sector in shop
90 inspect
91 change
92 sync
93 inspect
94 inspect
95 harm: shortened file in shop
96 repair: consent to discard; repair by restore; harmful repair
98 change
99 change
100 refresh
101 change
102 change
103 close
104 crash: kill
105 change
106 change
107 refresh
108 change
109 change
110 transaction
111 transaction
113 backup: backup verified
114 sync
115 compact
116 change
117 harm: shortened file in shop
118 change
119 transaction
120 change
121 review
122 transaction
123 backup
124 refresh
125 refresh
126 change
127 change
129 change
130 inspect
131 change
132 harm: unreadable sector in shop
133 change
134 repair: consent to discard; repair by restore; harmful repair
135 transaction
136 harm: missing file in shop
137 transaction: created
138 refresh
139 harm: shortened file in shop
140 repair
141 flush
142 close
143 refresh
144 flush
146 change
147 close
148 change
149 inspect
finish
