life log
seed 74000006
operator repair
shows repair by restore
0 consume
1 read
3 fill or free
4 append
5 consume
6 harm: missing file in mail.place
7 backup: copy of damage
8 backup: copy of damage
9 append
10 append
11 repair: repair by recover; harmful repair
12 harm: zeroed sector in seg_0.bin
13 repair: consent to unproven data; repair by fill; harmful repair; records filled; salvage with new numbers
14 append
15 drop
16 fill or free
17 drop
18 append
19 read
20 consume
21 read
22 append
23 close
24 append
25 append
26 append
27 backup
28 drop
29 crash: power failure
30 truncate
31 harm: emptied file in seg_0.bin
32 close
33 truncate
34 append
35 fill or free
36 read
37 append
38 truncate
39 fill or free
40 consume
41 read
43 fill or free
44 read
45 crash: power failure
46 repair: repair by restore; harmful repair; restored
47 consume
48 harm: flipped bit in seg_0.bin
49 drop
50 drop
51 repair: repair by salvage; harmful repair; salvage with new numbers
54 backup: copy
55 harm: unreadable sector in mail.place
56 consume
57 append
58 repair
59 truncate
60 close
61 append
62 read
63 truncate
64 drop
65 truncate
66 append
68 append
69 drop
70 append
71 append
72 append
73 drop
74 append
75 drop
76 append
77 backup: copy
78 append
80 fill or free
81 fill or free
82 drop
83 harm: flipped bit in seg_1.bin
84 repair
86 harm: zeroed sector in seg_0.bin
87 drop
88 drop
89 repair: consent to unproven data; repair by fill; harmful repair; records filled; salvage with new numbers
90 drop
91 read
92 harm: shortened file in seg_0.bin
93 repair: repair by salvage; harmful repair; salvage with new numbers
94 restore: restored
95 append
96 crash: power failure
97 drop
98 fill or free
99 append
finish: repair by recover; harmful repair
