life document
seed 25400000
operator repair
shows went back
0 change: created
1 close
2 harm: zeroed sector in shop
3 change
4 inspect
5 change
6 inspect
7 repair
8 change
9 inspect
10 change
11 change
12 backup: backup verified
13 review
14 change
15 close
16 change
17 change
18 flush
19 harm: missing file in shop
20 change: created
21 refresh
22 close
23 change
24 change
25 change
26 refresh
27 change
28 change
29 sync
30 refresh
31 harm: zeroed sector in shop
32 repair
33 refresh
34 change
35 refresh
36 harm: zeroed sector in shop
37 flush
38 close
39 refresh
40 repair: consent to discard; consent to unproven data; repair by restore; harmful repair
41 harm: flipped bit in shop
42 review
43 change
44 close
45 disk
46 change
47 crash: kill
48 refresh
49 transaction
50 change
51 change
52 change
53 inspect
54 sync
55 refresh
56 repair
57 crash: power failure
58 change
61 transaction
62 refresh
63 refresh
64 crash: kill
65 refresh
66 harm: unreadable sector in shop
67 repair: repair by salvage; harmful repair
69 change
70 refresh
71 transaction
72 change
73 close
74 change
75 close
76 change
77 change
78 inspect
79 change
80 backup: backup held
81 refresh
83 refresh
84 refresh
85 transaction
86 change
87 backup: backup verified
88 backup: backup verified
90 backup: backup verified
91 change
92 close
93 change
94 harm: unreadable sector in shop
95 crash: power failure
96 disk
98 harm: unreadable sector in shop
99 change
100 review
102 change
103 refresh
104 sync
105 refresh
106 transaction
107 harm: unreadable sector in shop
108 flush
109 change
110 harm: shortened file in shop
111 change
112 harm: unreadable sector in shop
113 change
114 inspect
115 disk
116 repair: consent to discard; repair by restore; harmful repair
117 change
118 change
119 change
120 refresh
122 close
123 harm: flipped bit in shop
124 change: went back
125 repair
126 refresh
127 review
128 harm: overwritten sector in shop
130 disk
131 inspect
132 refresh
134 refresh
135 flush
136 inspect
137 close
138 harm: zeroed sector in shop
139 refresh
140 crash: kill
141 change
142 refresh
143 flush
144 harm: zeroed sector in shop
145 flush
146 flush
147 change
148 crash: kill
149 backup
finish: consent to unproven data; repair by fill; harmful repair

life document
seed 25500095
operator repair
shows went back
0 repair: created
1 flush
2 change
3 change
4 backup: backup verified
5 close
6 change
7 close
8 crash: power failure
9 harm: overwritten sector in shop
10 transaction
11 refresh
12 close
13 harm: shortened file in shop
14 purge
15 change
16 flush
17 crash: kill
18 change
19 change
20 inspect
21 repair: consent to discard; repair by restore; harmful repair
22 change
23 flush
24 harm: missing file in shop
25 refresh
26 refresh
27 repair: consent to discard; repair by restore; harmful repair
28 harm: flipped bit in shop
29 disk
30 refresh
31 disk
32 disk
33 repair
34 repair
35 repair
36 flush
37 change
38 flush
39 backup: backup verified
40 change
41 flush
42 change
43 close
44 repair
45 refresh
46 backup: backup verified
47 change
48 repair
49 flush
50 crash: power failure
51 refresh
52 repair
53 disk
54 change
55 backup: backup verified
56 change
57 review
58 inspect
59 change
60 backup: backup verified
61 change
62 repair
63 compact
64 harm: missing file in shop
65 change: created
66 change
67 change
68 change
69 harm: flipped bit in shop
70 repair
71 close
72 refresh
73 flush
74 change
75 inspect
76 transaction
77 flush
78 repair
79 backup: backup held
80 harm: flipped bit in shop
81 change
82 flush
83 sync
84 crash: power failure
85 crash: power failure
86 change
87 flush
88 repair
89 change
90 refresh
91 change
92 backup: backup verified
93 change
94 change
95 backup: backup verified
96 repair
97 flush
98 repair
99 disk
100 repair
101 repair
102 backup
103 refresh
104 change
105 refresh
106 harm: zeroed sector in shop
107 crash: kill
108 close
109 flush: went back
110 change
111 change
112 refresh
113 refresh
114 harm: unreadable sector in shop
115 transaction
116 change
117 transaction
118 inspect
119 backup
120 harm: zeroed sector in shop
121 repair: repair by salvage; harmful repair
122 change
123 change
124 change
125 change
126 change
127 change
128 flush
129 inspect
130 flush
131 repair
132 transaction
133 refresh
134 harm: unreadable sector in shop
135 backup
136 transaction
137 change
138 refresh
139 harm: zeroed sector in shop
140 change
141 harm: missing file in shop
142 crash: power failure
143 harm
144 change: created
145 close
146 refresh
147 repair
148 flush
149 repair
finish

life document
seed 78000000
operator verify
shows went back
0 transaction: created
1 harm: overwritten sector in shop
2 refresh
3 transaction
4 flush
5 transaction
6 refresh
7 refresh
8 repair
9 change
10 refresh
11 change
12 close
14 refresh
15 backup: backup verified
16 harm: zeroed sector in shop
17 change: went back
18 sync
19 inspect
20 crash: kill
21 disk
22 change
23 backup
24 backup
25 refresh
26 change
27 change
28 flush
29 repair
30 sync
31 change
32 harm: zeroed sector in shop
33 inspect
34 refresh
35 inspect
36 harm: shortened file in shop
37 flush
38 change
39 change
40 change
41 harm: zeroed sector in shop
42 change
43 crash: kill
44 backup
45 change
46 change
47 backup
48 inspect
49 change
50 repair: salvaged
51 crash: power failure
52 transaction
53 crash: power failure
54 backup: backup held
55 flush
56 transaction
57 purge
58 crash: power failure
59 change
60 close
61 inspect
62 sync
63 review
64 review
65 change
66 change
67 flush
68 transaction
69 refresh
70 change
71 backup: backup verified
72 crash: power failure
73 refresh
74 refresh
75 refresh
76 backup: backup verified
78 inspect
80 change
81 refresh
82 refresh
83 transaction
84 change
85 refresh
87 close
88 refresh
89 crash: power failure
90 backup: backup verified
91 change
92 change
94 change
95 harm: shortened file in shop
96 purge
97 refresh
98 flush
99 harm: flipped bit in shop
100 flush
101 purge
102 refresh
103 inspect
104 backup
105 refresh
106 change
107 change
108 backup
109 change
110 harm: unreadable sector in shop
111 change
112 compact
113 sync
114 change
116 backup
117 refresh
118 harm: flipped bit in shop
119 backup
120 change
121 repair: restored
122 change
124 change
125 harm: overwritten sector in shop
126 flush
127 backup
128 repair: salvaged
129 sync
130 change
131 close
132 change
133 change
134 refresh
135 transaction
136 transaction
137 refresh
138 refresh
139 crash: kill
141 inspect
142 change
143 transaction
144 change
145 change
146 change
147 change
149 change
finish
