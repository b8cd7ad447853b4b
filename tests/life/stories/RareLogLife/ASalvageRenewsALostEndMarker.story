life log
seed 276
operator verify
shows shortened file
0 close
2 close
3 append
6 drop
8 read
9 append
10 append
11 consume
12 backup: copy
13 consume
14 backup: copy
15 fill or free
16 append
17 drop
18 drop
19 close
20 crash: power failure
21 consume
22 append
23 drop
25 append
26 crash: kill
27 append
28 harm: flipped bit in seg_2.bin
29 drop
30 truncate
31 append
32 drop
34 harm: overwritten sector in seg_2.bin
35 harm: shortened file in seg_1.bin
36 harm: salvage with new numbers
38 append
39 read
40 fill or free
41 read
42 harm: flipped bit in seg_0.bin
43 append
44 backup
45 close
46 append
47 close
48 repair
49 drop
50 consume
51 trouble the consumer
53 append
54 backup: copy
55 refuse a sync
58 consume
59 append
60 append
61 crash: kill
62 append
63 consume
64 append
65 harm: missing file in committed_end
66 drop
67 append
68 follow
69 fill or free
70 harm: flipped bit in seg_0.bin
71 backup
72 crash: kill
73 harm: shortened file in seg_3.bin
74 drop
75 harm: salvage with new numbers
76 append
77 append
78 truncate
79 read
80 harm: overwritten sector in seg_2.bin
81 append
82 crash: kill
83 append
84 append
85 repair: salvage with new numbers
86 fill or free
87 crash: power failure
88 read
89 repair
90 append
91 append
92 drop
93 append
95 close
96 drop
97 harm: flipped bit in seg_2.bin
98 read
99 append
finish
