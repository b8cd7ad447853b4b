life document
seed 99823329
operator verify
32 change: created
33 change
34 repair
35 change
36 harm: overwritten sector in shop
37 sync
38 harm: shortened file in shop
39 disk
40 harm: zeroed sector in shop
41 change
42 crash: kill
43 refresh
44 change
45 repair: salvaged
46 change
47 disk
48 backup: backup verified
49 change
50 transaction
51 close
52 refresh
53 change
54 disk
55 harm: unreadable sector in shop
56 refresh
57 backup
58 backup
59 crash: kill
60 disk
61 disk
62 close
63 repair: restored
96 inspect
97 change
98 harm: emptied file in shop
99 repair: restored
100 harm: emptied file in shop
101 change
102 change
103 change
104 harm
105 transaction
106 refresh
107 change
108 backup
109 change
110 change
111 disk
112 repair: restored
113 change
114 close
115 backup: backup verified
116 change
117 disk
118 refresh
119 change
120 crash: kill
121 harm: shortened file in shop
122 change: went back
123 backup
124 compact
125 change
126 disk
127 change
128 repair
129 refresh
finish
