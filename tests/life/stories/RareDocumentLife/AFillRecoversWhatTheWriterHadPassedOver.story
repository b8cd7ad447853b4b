life document
seed 143624757
operator verify
16 change: created
17 refresh
18 repair
19 repair
20 backup: backup verified
21 transaction
22 inspect
23 inspect
24 disk
25 review
26 flush
27 review
28 change
29 flush
30 transaction
31 change
32 disk
33 close
34 refresh
35 backup: backup verified
36 change
37 repair
38 change
39 transaction
40 sync
41 sync
42 compact
43 harm: overwritten sector in shop
44 change
45 repair
46 change
47 purge
56 transaction
57 sync
58 inspect
59 change
60 repair
61 refresh
62 refresh
63 change
64 close
65 flush
66 backup: backup verified
67 transaction
68 harm: unreadable sector in shop
69 close
70 change
71 inspect
72 close
73 repair: advised --skip-unreadable; salvaged
74 inspect
75 inspect
76 harm: flipped bit in shop
77 transaction
78 change
79 refresh
96 change
97 refresh
98 change
99 repair
100 disk
101 harm: zeroed sector in shop
102 repair: salvaged; filled
103 inspect
104 harm: unreadable sector in shop
105 backup
106 sync
107 change
108 change
109 change
110 transaction
111 refresh
112 backup
113 transaction
114 transaction
115 change
116 change
117 change
118 repair: restored
119 harm: unreadable sector in shop
120 harm: shortened file in shop
121 crash: kill
122 change
123 harm: shortened file in shop
124 refresh
125 change
126 refresh
127 crash: power failure
128 harm: overwritten sector in shop
129 repair: advised --fill-unproven; salvaged
130 harm: flipped bit in shop
131 sync
132 refresh
133 repair: salvaged
finish
