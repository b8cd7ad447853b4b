life document
seed 1278
operator verify
shows salvaged
0 change: created
1 purge
2 change
3 transaction
4 change
5 inspect
7 inspect
8 transaction
9 change
11 change
12 change
13 refresh
14 close
15 crash: kill
16 change
17 purge
18 change
19 change
20 flush
21 backup: backup verified
22 close
23 disk
24 inspect
25 refresh
26 refresh
27 harm: flipped bit in shop
28 change
29 change
30 flush
31 sync
32 harm: unreadable sector in shop
33 harm: zeroed sector in shop
34 flush
35 close
36 repair: advised --skip-unreadable; salvaged
37 crash: kill
38 refresh
39 flush
40 purge
41 disk
42 harm: flipped bit in shop
43 harm: zeroed sector in shop
44 refresh
45 change
46 flush
47 harm: zeroed sector in shop
48 refresh
49 change
50 change
51 flush
52 disk
53 change
54 disk
56 harm: overwritten sector in shop
57 change
58 crash: kill
59 disk
60 change
61 crash: kill
62 sync
63 harm: unreadable sector in shop
65 inspect
66 change
67 crash: power failure
68 crash: power failure
69 change
70 backup
71 transaction
72 transaction
73 crash: power failure
74 disk
75 crash: power failure
76 sync
78 sync
79 backup
80 change
81 refresh
82 transaction
83 refresh
84 harm: zeroed sector in shop
85 change
86 repair: advised --skip-unreadable; advised restore; restored
87 harm: flipped bit in shop
88 repair: restored
89 refresh
91 change
92 change
93 change
94 review
95 change
96 change
97 change
98 sync
100 change
101 transaction
103 change
104 flush
105 change
106 change
107 transaction
109 transaction
110 refresh
111 change
112 close
113 review
114 change
115 flush
116 purge
117 change
118 compact
119 close
120 change
121 sync
122 harm: shortened file in shop
123 review
124 change
125 sync
126 transaction
127 change
128 flush
129 change
131 transaction
132 change
133 repair: salvaged
134 backup: backup held
135 purge
136 refresh
137 change
139 close
140 change
141 change
142 change
143 change
144 backup: backup verified
145 backup: backup verified
146 close
149 change
finish
