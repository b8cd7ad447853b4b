life document
seed 14300051
operator repair
shows repeated a flush
shows limit: repeated flush
0 change: created
1 backup: backup verified
2 crash: kill
3 sync
4 crash: power failure
5 change
6 harm: flipped bit in shop
7 change
8 disk
9 disk
10 repair
11 inspect
12 crash: kill
13 refresh
14 disk
15 change
16 transaction
17 transaction
18 change
19 refresh
20 refresh
21 sync
22 close
23 change
24 flush
26 change
27 inspect
28 change
29 backup
30 refresh
31 inspect
32 flush
34 crash: power failure
35 backup
36 sync
37 disk
38 inspect
39 review
40 refresh
41 change
42 sync
43 transaction
44 change
45 change
46 transaction
47 harm: zeroed sector in shop
48 flush
49 backup: backup verified
50 change
51 inspect
52 flush
53 change
54 backup: backup verified
55 close
56 change
57 refresh
58 disk
59 repair
60 crash: kill
61 refresh
62 change
64 inspect
65 refresh
66 change
68 crash: power failure
69 change
70 backup: backup verified
71 harm: missing file in shop
72 disk
73 transaction
74 refresh
75 crash: kill
76 harm
77 change
78 review
79 change
80 change
81 change
82 inspect
83 change
84 repair: consent to discard; repair by restore; harmful repair
85 change
86 harm: unreadable sector in shop
87 repair
88 change
89 sync
90 harm: shortened file in shop
91 transaction
92 harm: zeroed sector in shop
93 change
94 transaction
95 transaction
96 repair: consent to discard; repair by restore; harmful repair
97 flush
98 change
99 sync
100 harm: zeroed sector in shop
101 sync
102 sync
103 refresh
104 transaction
105 change
106 change
107 harm: zeroed sector in shop
108 flush
109 backup: backup verified
110 flush
111 repair
112 change
113 flush
114 change
115 refresh
116 close
118 backup: backup verified
119 harm: zeroed sector in shop
120 transaction
121 refresh
122 change
123 backup: backup held
124 repair
125 refresh
126 sync
127 close
128 flush
130 transaction
131 backup: backup verified
132 crash: power failure
133 change
134 disk
135 change
136 close
137 backup
139 refresh
141 inspect
142 refresh
143 disk
145 harm: overwritten sector in shop
146 repair: consent to discard; repair by salvage; harmful repair
147 refresh
148 inspect
149 sync
finish
