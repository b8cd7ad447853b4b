life log
seed 950142
operator verify
shows pruning after a repair without a loss
1 append
2 append
3 crash: power failure
4 append
5 harm: zeroed sector in seg_0.bin
6 drop
7 append
8 drop
9 drop
10 consume
11 append
12 drop
13 drop
14 harm: overwritten sector in format.json
15 backup: copy of damage
17 append
18 repair: salvage that keeps the numbers
19 backup: copy
20 read
21 follow
22 truncate
23 append
24 consume
25 consume
26 append
27 append
28 harm: zeroed sector in seg_0.bin
29 append
30 backup: copy of damage
31 harm: flipped bit in seg_1.bin
32 append
33 consume
34 repair: salvage with new numbers
35 backup: copy
36 append
37 close
38 append
39 drop
40 follow
41 fill or free
42 append
43 append
45 repair
46 close
47 consume
48 drop
49 close
50 harm: overwritten sector in seg_0.bin
51 read
52 append
53 read
54 append
55 append
56 drop
57 append
58 read
59 consume
60 crash: kill
61 repair: salvage with new numbers
62 harm: flipped bit in seg_0.bin
63 append
64 drop
65 trouble the consumer
66 consume
67 consume
68 consume
69 repair: salvage with new numbers
70 harm: overwritten sector in seg_0.bin
71 harm: overwritten sector in seg_0.bin
72 follow
73 append
74 append
75 close
76 repair: salvage with new numbers
77 consume
78 drop
79 append
80 append
81 read
82 harm: zeroed sector in seg_0.bin
83 consume
84 truncate
85 close
86 read
87 fill or free
88 consume
89 drop
90 harm: missing file in seg_0.bin
91 harm
92 append
93 drop
94 append
95 append
96 consume
97 close
98 fill or free
99 close
finish: salvage with new numbers
