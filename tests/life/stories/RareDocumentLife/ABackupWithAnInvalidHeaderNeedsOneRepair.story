life document
seed 920017
operator repair
shows repair by restore
0 transaction: created
1 close
2 sync
3 change
5 crash: power failure
6 backup: backup verified
8 harm: unreadable sector in shop
9 repair: repair by salvage; harmful repair
11 inspect
13 transaction
14 refresh
15 transaction
18 inspect
19 change
20 change
21 change
22 transaction
23 change
24 change
26 refresh
27 inspect
28 harm: shortened file in shop
29 harm: flipped bit in shop
30 change
31 transaction
32 flush
33 harm: overwritten sector in shop
34 change
35 repair: consent to discard; repair by restore; harmful repair
36 compact
37 harm: zeroed sector in shop
38 backup: backup verified
39 change
40 refresh
41 harm: shortened file in shop
42 refresh
43 crash: kill
45 backup
46 repair: consent to discard; repair by restore; harmful repair
47 crash: power failure
48 change
49 crash: power failure
50 backup: backup held
52 change
53 change
54 backup: backup verified
55 transaction
56 change
57 harm: overwritten sector in shop
58 repair: repair by salvage; harmful repair
59 refresh
60 change
61 backup: backup held
62 crash: kill
63 change
64 flush
65 refresh
66 change
67 transaction
68 change
69 review
70 close
71 harm: zeroed sector in shop
72 repair
73 crash: power failure
74 change
75 change
76 refresh
77 close
78 change
79 close
80 change
81 refresh
83 change
85 refresh
86 change
87 change
88 change
89 change
90 change
91 backup: backup verified
93 change
94 change
95 change
96 transaction
97 change
98 refresh
99 backup: backup verified
100 refresh
101 refresh
102 change
103 refresh
104 sync
105 change
106 compact
108 backup: backup verified
109 refresh
110 change
112 transaction
113 change
115 backup: backup verified
118 change
119 change
120 change
121 change
122 change
123 flush
124 backup: backup verified
125 transaction
126 backup: backup verified
127 harm: emptied file in shop
129 harm
130 inspect
131 inspect
132 repair: repair by restore; harmful repair
133 change
134 sync
135 crash: kill
138 flush
139 change
140 flush
141 harm: overwritten sector in shop
142 change
143 change
144 crash: power failure
145 inspect
146 change
147 backup
148 backup
149 change
finish: repair by salvage; harmful repair
