life log
seed 940259
operator repair
shows consent to unproven data
0 append
1 append
2 harm: overwritten sector in .varve-counts
3 append
4 append
5 drop
6 fill or free
7 fill or free
8 append
9 read
11 read
12 harm: flipped bit in seg_0.bin
13 append
14 harm: flipped bit in seg_4.bin
15 repair: repair by salvage; harmless repair; salvage that keeps the numbers
16 close
17 append
18 append
19 harm: zeroed sector in seg_0.bin
20 repair: repair by salvage; harmful repair; salvage with new numbers
21 harm: flipped bit in seg_4.bin
22 append
23 append
25 truncate
26 append
27 harm: flipped bit in committed_end
28 append
29 harm: shortened file in seg_4.bin
30 drop
32 drop
33 backup: copy of damage
34 close
35 append
36 crash: power failure
37 drop
38 drop
39 append
40 repair
41 append
42 append
43 fill or free
44 append
45 append
47 close
48 truncate
49 drop
51 harm
52 drop
53 append
54 backup: copy
55 read
57 append
58 close
59 append
61 crash: kill
62 read
63 backup: copy
64 append
65 append
66 close
67 harm: zeroed sector in seg_4.bin
68 consume
69 append
70 append
71 repair: repair by salvage; harmful repair; salvage with new numbers
72 follow
74 truncate
75 append
76 append
77 read
78 append
79 backup: copy
80 append
81 read
82 drop
83 follow
85 harm: zeroed sector in seg_2.bin
86 refuse a sync
87 backup: copy of damage
88 append
89 harm: flipped bit in seg_2.bin
90 repair: repair by fill; harmless repair; records filled; salvage that keeps the numbers
91 drop
94 close
22095 harm: unreadable sector in format.json
96 append
97 truncate
98 append
99 crash: power failure
finish: consent to unproven data; repair by fill; harmful repair; salvage that keeps the numbers
