life log
seed 319
operator verify
shows damage
0 follow
1 read
2 harm
3 append
4 append
5 append
6 truncate
8 drop
9 append
10 harm: flipped bit in seg_0.bin
11 crash: kill
12 consume
13 harm: missing file in .varve-counts
14 append
15 repair: salvage that keeps the numbers
16 crash: power failure
17 consume
18 append
19 harm: flipped bit in seg_0.bin
20 backup
21 append
22 append
23 consume
24 drop
25 drop
26 repair
27 append
28 append
29 consume
30 append
31 consume
32 drop
33 truncate
34 append
35 append
36 append
37 append
38 backup: copy
39 append
40 truncate
41 read
42 close
43 read
44 append
45 read
46 harm: zeroed sector in seg_2.bin
47 append
48 append
49 append
50 harm: flipped bit in seg_2.bin
51 drop
52 append
53 repair: salvage with new numbers
54 backup: copy
55 append
56 close
57 append
58 backup: copy
59 close
60 trouble the consumer
61 append
62 backup: copy
63 consume
64 backup: copy
65 close
66 follow
67 append
68 append
69 append
70 crash: power failure
71 append
72 read
73 follow
74 crash: kill
75 append
76 crash: power failure
77 read
78 append
79 consume
80 append
81 drop
82 append
83 truncate
84 fill or free
86 append
87 read
88 read
90 consume
91 backup: copy
92 consume
93 backup: copy
94 append
95 append
96 backup: copy
97 append
98 append
99 read
finish
