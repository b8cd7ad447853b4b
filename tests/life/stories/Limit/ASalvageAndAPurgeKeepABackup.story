life document
seed 46
operator repair
shows limit: salvage and purge
0 change: created
1 change
2 disk
3 purge
4 harm: flipped bit in shop
5 backup
6 transaction
7 flush
8 change
9 harm: unreadable sector in shop
10 harm: unreadable sector in shop
11 repair: repair by salvage; harmful repair
12 change
13 harm: zeroed sector in shop
28 change
29 inspect
30 crash: power failure
31 sync: went back
32 transaction
33 refresh
34 flush
35 refresh
36 change
37 refresh
38 backup: backup held
39 disk
40 change
41 crash: power failure
42 repair
43 harm: unreadable sector in shop
44 change
45 inspect
46 change
47 change
48 refresh
49 transaction
50 refresh
51 repair: repair by salvage; harmful repair
52 harm: zeroed sector in shop
53 repair: repair by salvage; harmful repair
54 close
55 transaction
56 change
57 change
58 close
59 repair
60 inspect
61 change
62 sync
63 change
64 close
65 refresh
66 change
67 transaction
68 backup: backup held
69 refresh
70 refresh
71 close
72 refresh
73 change
74 change
75 change
76 crash: kill
77 change
78 harm: shortened file in shop
79 change
80 change
81 repair: restored
82 harm: shortened file in shop
83 repair: repair by fill; harmless repair
84 change
85 backup: backup verified
86 change
87 close
88 crash: kill
89 crash: power failure
90 backup: backup verified
91 sync
92 inspect
93 change
94 refresh
95 backup: backup verified
96 harm: zeroed sector in shop
97 repair: repair by salvage; harmless repair
98 flush
99 change
100 repair
101 crash: kill
102 flush
103 refresh
104 refresh
105 change
106 change
107 purge
108 change
109 close
110 change
111 close
112 change
113 refresh
114 repair
115 backup: backup held
finish
