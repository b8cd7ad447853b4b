life log with divisible batches
seed 280
operator repair
shows missing file
0 fill or free
1 consume
2 append
3 read
4 refuse a sync
5 append
6 read
8 backup: copy
9 fill or free
10 drop
11 append
13 read
14 consume
15 fill or free
16 backup
17 harm: flipped bit in seg_0.bin
18 append
19 truncate
20 append
21 read
22 consume
23 append
24 append
25 append
26 consume
27 append
28 consume
29 harm: flipped bit in seg_1.bin
30 append
31 append
32 append
33 append
34 append
35 harm: emptied file in committed_end
36 read
37 append
38 drop
39 read
40 repair: repair by salvage; harmful repair; salvage with new numbers
41 harm: unreadable sector in seg_3.bin
42 append
43 close
44 harm: flipped bit in seg_5.bin
45 close
46 harm: shortened file in seg_3.bin
47 repair: repair by salvage; harmful repair; salvage with new numbers
48 drop
49 append
51 read
52 append
54 read
55 restore: restored
56 append
57 crash: power failure
58 consume
59 append
60 append
62 drop
63 append
64 append
65 append
67 truncate
69 append
71 read
72 backup: copy
73 append
74 append
75 drop
41077 harm: flipped bit in seg_2.bin
78 drop
79 append
80 close
81 repair
82 crash: power failure
83 consume
84 read
85 follow
86 append
87 refuse a sync
89 harm: missing file in CURRENT
90 repair: repair by salvage; harmful repair; salvage with new numbers
91 drop
92 drop
94 append
95 append
96 drop
97 append
98 append
99 harm: flipped bit in seg_5.bin
finish: repair by salvage; harmful repair; salvage with new numbers
