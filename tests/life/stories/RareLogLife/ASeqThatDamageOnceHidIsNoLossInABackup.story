life log with divisible batches
seed 11200120
operator repair
shows copy of damage
0 append
1 crash: power failure
2 close
3 read
5 harm: overwritten sector in seg_0.bin
7 truncate
8 append
9 append
10 harm: emptied file in seg_2.bin
11 read
12 backup: copy of damage
13 crash: kill
15 drop
16 append
17 follow
18 backup: copy of damage
19 read
21 append
22 append
23 append
24 append
25 repair: repair by salvage; harmful repair; salvage with new numbers
26 backup: copy
27 append
28 crash: kill
29 backup: copy
30 append
31 append
32 append
33 follow
34 append
36 refuse a sync: sync refused; power failure
37 repair
38 truncate
39 append
43 fill or free
45 append
46 truncate
47 harm: overwritten sector in seg_0.bin
48 append
49 append
50 consume
51 read
52 append
53 drop
54 append
55 harm: flipped bit in seg_1.bin
56 backup: copy of damage
58 drop
59 append
60 append
61 crash: kill
62 append
63 close
65 read
66 append
67 harm: zeroed sector in seg_0.bin
68 trouble the consumer
69 repair: consent to unproven data; repair by fill; harmful repair; salvage with new numbers
70 crash: power failure
71 append
72 harm: flipped bit in seg_2.bin
73 append
74 append
75 drop
76 append
77 read
78 harm: unreadable sector in .varve-counts
81 repair: repair by salvage; harmful repair; salvage with new numbers
82 drop
83 close
84 append
85 harm
87 append
88 append
90 drop
91 backup
92 append
93 append
94 truncate
95 crash: power failure
96 fill or free
97 fill or free
98 append
99 harm: zeroed sector in seg_0.bin
finish: repair by salvage; harmful repair; salvage with new numbers
