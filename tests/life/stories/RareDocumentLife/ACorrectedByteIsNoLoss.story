life document
seed 60022
operator repair
shows harmless repair
0 repair: created
1 refresh
2 refresh
3 backup: backup verified
4 refresh
5 transaction
6 change
7 repair
8 review
9 repair
10 repair
11 harm: flipped bit in shop
12 backup
13 change
14 change
15 harm: zeroed sector in shop
16 repair: repair by fill; harmless repair
17 crash: kill
18 close
19 inspect
20 inspect
21 backup: backup verified
22 inspect
23 change
24 close
25 harm: unreadable sector in shop
26 close
27 close
28 backup
29 refresh
30 close
31 change
32 change
33 backup
34 sync
35 change
36 sync
37 repair: repair by fill; harmful repair
38 change
39 close
40 refresh
41 sync
42 purge
43 inspect
44 refresh
45 change
46 change
47 change
48 purge
49 harm: shortened file in shop
50 inspect
51 disk
52 change
53 flush
54 backup
55 refresh
56 backup
57 change
58 change
59 refresh
60 disk
61 review
62 crash: kill
63 compact
64 close
65 change
66 change
67 refresh
68 crash: kill
69 change
70 close
71 close
72 backup
73 repair: consent to discard; repair by restore; harmful repair
74 repair
75 compact
76 change
77 refresh
78 harm: missing file in shop
79 change: created
80 repair
81 backup: backup held
82 repair
83 change
84 repair
85 close
86 harm: flipped bit in shop
87 change
88 repair
89 repair
90 repair
91 sync
92 harm: overwritten sector in shop
93 repair
94 close
95 change
96 change
97 change
98 change
99 harm: unreadable sector in shop
100 disk
101 sync
102 change
103 refresh
104 backup
105 sync
106 sync
107 flush
108 change
109 disk
110 inspect
111 disk
112 change
113 change
114 harm: overwritten sector in shop
115 disk
116 disk
117 close
118 crash: power failure
119 close
120 harm: emptied file in shop
121 refresh
122 refresh
123 backup
124 inspect
125 change
126 change
127 change
128 transaction
129 refresh
130 repair: repair by restore; harmful repair
131 repair
132 change
133 sync
134 change
135 flush
136 refresh
137 flush
138 refresh
139 disk
140 inspect
141 crash: power failure
142 disk
143 transaction
144 flush
145 refresh
146 inspect
147 transaction
148 flush
149 disk
finish
