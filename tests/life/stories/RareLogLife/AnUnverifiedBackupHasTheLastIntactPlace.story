life log
seed 25000110
operator verify
shows spared part
0 append
1 harm: zeroed sector in seg_0.bin
2 backup: copy of damage
3 backup: copy of damage
4 read
5 append
6 read
7 close
8 consume
9 backup: copy of damage
10 drop
11 backup: copy of damage
12 truncate
13 drop
14 repair: salvage that keeps the numbers
15 follow
17 backup: copy
18 drop
19 append
20 consume
21 drop
22 append
23 fill or free
24 backup: copy
25 fill or free
26 fill or free
27 close
28 follow
29 close
30 close
31 append
32 append
33 append
34 fill or free
36 consume
37 append
38 append
39 drop
40 drop
41 harm: shortened file in seg_2.bin
42 close
43 append
44 append
45 drop
46 read
47 consume
48 append
49 append
50 backup: copy of damage
51 append
52 fill or free
53 append
54 consume
55 consume
56 close
57 append
58 read
59 append
60 append
61 append
62 append
63 crash: kill
64 append
65 consume
66 read
67 close
68 repair: salvage with new numbers
69 append
70 append
71 drop
72 backup: copy
73 drop
74 crash: kill
75 truncate
76 append
78 drop
80 drop
81 append
82 fill or free
83 append
84 append
85 backup
86 drop
87 harm
88 backup
89 append
90 read
91 close
92 truncate
93 append
94 append
95 append
96 close
97 append
99 append
finish
