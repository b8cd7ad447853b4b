life log
seed 920080
operator repair
shows repair by restore
2 close
4 harm: emptied file in .varve-counts
6 append
7 append
8 append
9 append
10 close
11 harm: flipped bit in seg_2.bin
12 follow
13 backup: copy of damage
14 append
15 append
16 crash: kill
17 close
19 drop
20 drop
21 append
22 append
23 read
24 truncate
26 harm: flipped bit in seg_1.bin
27 repair
29 read
30 drop
31 close
32 append
33 append
34 harm: flipped bit in seg_1.bin
35 backup: copy of damage
36 crash: power failure
37 crash: kill
38 truncate
39 close
40 repair: repair by salvage; harmful repair; salvage with new numbers
41 drop
42 append
43 append
45 append
46 harm: flipped bit in seg_0.bin
47 append
48 consume
49 backup
50 append
51 drop
52 append
53 read
54 harm: missing file in seg_0.bin
55 repair: repair by salvage; harmful repair; salvage with new numbers
56 fill or free
57 append
60 append
61 refuse a sync
62 harm: flipped bit in seg_0.bin
63 crash: power failure
64 drop
65 append
66 append
67 append
69 read
70 read
71 append
72 drop
73 append
74 drop
75 append
76 read
77 truncate
79 drop
80 repair
81 read
82 close
83 drop
84 refuse a sync
85 append
87 drop
89 append
90 append
92 harm: missing file in seg_0.bin
93 append
94 harm
95 append
96 repair: repair by restore; harmful repair; restored
98 append
99 harm: emptied file in .varve-counts
finish
