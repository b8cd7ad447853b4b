life document
seed 60090
operator verify
shows advised --skip-unreadable
0 transaction: created
1 change
2 review
3 flush
4 backup: backup verified
7 disk
8 close
9 crash: kill
11 flush
13 compact
14 change
15 disk
16 change
17 change
18 refresh
19 disk
20 close
22 change
23 change
24 flush
25 crash: kill
26 backup
27 change
28 change
29 close
30 harm: overwritten sector in shop
31 change
32 backup
33 harm: emptied file in shop
34 change
35 sync
36 change
37 crash: kill
38 change
39 harm
40 change
41 change
42 repair: restored
43 crash: power failure
45 disk
46 flush
47 close
48 refresh
49 flush
50 change
51 transaction
52 change
53 change
54 close
55 change
56 backup: backup verified
57 refresh
58 compact
60 refresh
61 change
63 transaction
64 crash: power failure
65 disk
66 change
67 change
68 harm: flipped bit in shop
69 change
70 close
71 change
72 change
73 change
74 disk
75 refresh
76 repair
77 disk
78 change
79 change
80 sync
82 disk
84 backup
85 inspect
86 backup
87 transaction
88 change
89 refresh
90 purge
91 backup
92 crash: kill
93 refresh
94 backup: backup verified
95 refresh
96 inspect
97 change
98 purge
99 harm: flipped bit in shop
100 backup
101 repair
102 disk
103 change
104 disk
105 backup
106 backup
107 crash: kill
108 disk
109 crash: power failure
110 change
112 transaction
113 close
114 refresh
115 refresh
117 change
118 crash: kill
119 purge
120 harm: overwritten sector in shop
121 change
122 disk
123 change
124 backup
125 transaction
126 backup
127 harm: flipped bit in shop
128 flush
129 change: went back
130 change
131 sync
132 backup
133 transaction
134 transaction
135 change
136 harm: unreadable sector in shop
137 change
138 crash: kill
139 repair: advised --skip-unreadable; salvaged
140 change
141 close
142 crash: power failure
143 change
144 close
145 change
147 transaction
148 compact
149 backup: backup held
finish
