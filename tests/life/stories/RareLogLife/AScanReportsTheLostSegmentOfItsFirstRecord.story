life log with divisible batches
seed 11200072
operator repair
shows missing file
0 read
1 append
2 trouble the consumer
4 trouble the consumer
5 backup: copy
6 crash: power failure
7 close
8 drop
9 truncate
10 append
11 truncate
12 close
13 append
14 backup: copy
15 consume
16 fill or free
17 consume
18 read
19 backup
20 refuse a sync
21 consume
22 read
23 harm: missing file in seg_4.bin
24 append
25 drop
26 append
27 close
28 harm: unreadable sector in seg_1.bin
29 append
30 append
31 backup
32 harm: flipped bit in seg_3.bin
33 append
34 read
35 append
36 crash: power failure
37 repair: repair by salvage; harmful repair; salvage with new numbers
38 drop
39 read
40 close
41 consume
42 backup: copy
43 truncate
44 close
45 append
46 drop
47 append
48 read
49 append
50 append
51 harm: shortened file in first_record
52 fill or free
53 append
54 harm: flipped bit in .varve-counts
56 append
57 truncate
58 crash: kill
59 read
60 drop
61 append
62 repair
63 consume
64 consume
65 append
66 close
67 drop
68 drop
69 append
70 append
71 append
72 append
73 restore: restored
74 append
75 backup: copy
76 backup: copy
77 append
78 follow
79 consume
80 refuse a sync: sync refused; power failure
81 repair
82 append
83 append
85 append
86 append
87 crash: kill
88 append
89 drop
90 drop
92 drop
93 harm: shortened file in seg_0.bin
94 consume
95 harm: flipped bit in seg_1.bin
96 repair: repair by salvage; harmful repair; salvage with new numbers
97 append
98 append
99 append
finish
