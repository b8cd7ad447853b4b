life document
seed 920081
operator repair
shows consent to unproven data
0 repair: created
1 harm: zeroed sector in shop
2 close
3 change
4 crash: kill
5 change
6 repair
7 harm: zeroed sector in shop
8 close
9 change
10 crash: power failure
11 change
12 backup: backup verified
13 disk
14 harm: unreadable sector in shop
15 change
16 change
17 repair
18 transaction
19 close
20 crash: kill
21 inspect
22 crash: kill
23 crash: power failure
24 change
25 change
26 refresh
27 change
28 transaction
29 change
30 repair
31 repair
32 close
33 backup: backup verified
34 backup: backup verified
35 refresh
36 refresh
37 change
38 change
39 review
40 transaction
41 change
42 change
43 backup: backup verified
44 refresh
45 change
46 flush
47 repair
48 crash: power failure
49 change
50 close
51 flush
52 harm: overwritten sector in shop
53 crash: power failure
54 refresh
55 change
56 refresh
57 change
58 refresh
59 change
60 inspect
61 change
62 refresh
63 transaction
64 flush
65 change
66 repair: repair by fill; harmful repair
67 refresh
68 transaction
69 flush
70 refresh
155 harm: unreadable sector in shop
72 repair: repair by salvage; harmful repair
73 refresh
74 harm: zeroed sector in shop
75 refresh
76 flush
77 crash: kill
78 refresh
79 disk
80 crash: power failure
81 disk
82 harm: shortened file in shop
83 backup
84 repair: consent to discard; consent to unproven data; repair by restore; harmful repair
85 transaction
86 change
87 repair
88 change
89 close
90 change
91 backup: backup held
92 crash: kill
93 review
94 repair
95 change
96 change
97 harm: zeroed sector in shop
98 flush
99 refresh
100 close
101 close
102 refresh
103 repair
104 refresh
105 close
106 harm: missing file in shop
107 flush: created
108 harm: overwritten sector in shop
109 refresh
110 repair
111 transaction
112 transaction
113 repair
114 change
115 disk
116 change
117 change
118 refresh
119 backup: backup held
120 repair
121 refresh
122 transaction
123 review
124 change
125 disk
126 repair
127 change
128 backup
129 change
130 change
131 harm: unreadable sector in shop
132 disk
133 harm: zeroed sector in shop
134 change
135 close
136 flush
137 compact
138 disk
139 transaction
140 inspect
141 purge
142 inspect
143 transaction
144 flush
145 refresh
146 change
147 change
148 change
149 flush
finish
