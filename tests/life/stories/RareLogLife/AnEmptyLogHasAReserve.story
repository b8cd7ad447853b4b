life log
seed 298
operator verify
shows truncate during full disk
2 consume
3 fill or free
5 append
6 refuse a sync
7 drop
9 consume
10 consume
11 append
13 read
14 append
15 append
16 truncate
18 drop
19 append
22 read
23 drop
24 append
25 drop
26 harm: shortened file in seg_0.bin
27 read
28 append
29 harm: unreadable sector in CURRENT
30 append
31 close
32 drop
33 crash: kill
36 repair: unreadable sector salvaged; salvage with new numbers
37 append
39 append
41 refuse a sync: sync refused; power failure
42 repair
43 follow
44 read
45 append
46 fill or free
47 append
48 append
50 consume
52 close
53 append
54 harm: flipped bit in seg_1.bin
55 append
56 append
57 append
58 harm: missing file in seg_1.bin
59 harm
60 append
61 append
62 harm: emptied file in seg_4.bin
63 repair: salvage with new numbers
64 read
65 append
66 append
67 append
68 close
69 harm: missing file in seg_2.bin
70 close
71 close
72 append
73 backup: copy of damage
75 append
76 drop
78 backup: copy of damage
79 harm: unreadable sector in seg_1.bin
80 append
81 drop
82 append
83 read
84 append
85 truncate
86 drop
87 follow
88 close
89 drop
90 close
91 harm: overwritten sector in format.json
92 truncate
93 append
94 consume
95 read
96 drop
97 append
98 append
99 consume
finish: unreadable sector salvaged; records filled; salvage with new numbers
