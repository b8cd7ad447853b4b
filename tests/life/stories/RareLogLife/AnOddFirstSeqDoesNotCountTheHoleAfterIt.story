life log with divisible batches
seed 85000279
operator repair
shows zeroed sector
0 append
1 close
2 append
3 append
4 close
5 read
6 append
8 append
11 backup: copy
12 read
13 append
14 drop
15 append
16 drop
17 harm: missing file in seg_2.bin
18 append
19 append
20 append
21 harm: unreadable sector in seg_1.bin
22 backup
23 append
24 backup
25 append
26 append
27 harm: overwritten sector in seg_1.bin
28 append
29 repair: repair by salvage; harmful repair; salvage with new numbers
30 append
31 drop
32 drop
34 harm: flipped bit in seg_1.bin
35 append
36 refuse a sync
37 append
38 close
39 append
40 harm: flipped bit in seg_2.bin
41 append
42 append
43 append
44 harm: shortened file in seg_1.bin
45 harm: repair by salvage; harmful repair; salvage with new numbers
46 fill or free
49 fill or free
52 read
53 append
54 read
55 append
57 read
58 append
59 restore: restored
60 drop
61 crash: power failure
62 append
63 read
64 append
65 crash: kill
66 append
67 follow
68 backup: copy
69 append
70 append
71 append
72 drop
73 harm: zeroed sector in seg_1.bin
74 harm: flipped bit in seg_1.bin
75 drop
76 append
77 append
78 read
79 drop
80 harm: flipped bit in seg_1.bin
81 append
82 harm: repair by salvage; harmful repair; salvage with new numbers
83 append
84 restore: restored
87 backup
89 drop
24090 harm: flipped bit in format.json
91 crash: kill
92 append
93 append
94 backup: copy of damage
95 drop
96 drop
97 append
98 close
99 drop
finish: repair by fill; harmless repair; salvage that keeps the numbers
