life log with divisible batches
seed 86000159
operator repair
shows repair by fill
0 append
1 drop
2 append
4 read
5 harm: zeroed sector in seg_0.bin
6 append
7 drop
8 backup: copy of damage
9 truncate
10 repair: consent to unproven data; repair by salvage; harmful repair; salvage with new numbers
11 backup: copy
12 backup: copy
13 follow
14 append
15 harm: missing file in seg_1.bin
16 crash: kill
17 close
18 append
19 repair: repair by salvage; harmful repair; salvage with new numbers
20 append
21 read
22 append
23 append
25 append
26 close
27 drop
28 append
29 append
31 drop
33 append
34 append
35 crash: kill
36 harm: zeroed sector in seg_4.bin
37 backup: copy of damage
38 harm: unreadable sector in seg_0.bin
39 append
40 backup: copy of damage
41 append
42 repair: repair by fill; harmful repair; records filled; salvage with new numbers
43 read
44 refuse a sync
45 append
46 append
48 append
49 append
50 append
51 append
54 harm: shortened file in first_record
55 harm: flipped bit in seg_0.bin
56 close
57 backup: copy of damage
58 repair: repair by salvage; harmless repair; salvage that keeps the numbers
59 append
60 append
61 harm: overwritten sector in committed_end
62 truncate
64 drop
65 read
66 drop
67 drop
68 append
69 append
70 close
71 follow
72 follow
73 harm: unreadable sector in seg_1.bin
74 harm: missing file in seg_0.bin
76 append
77 repair: repair by fill; harmless repair; records filled; salvage that keeps the numbers
78 close
80 append
81 close
82 read
83 close
84 crash: kill
85 drop
86 crash: kill
87 backup: copy
88 append
89 read
90 close
91 harm: unreadable sector in seg_2.bin
92 append
93 truncate
94 append
95 truncate
96 restore
97 append
98 read
99 backup
finish: repair by salvage; harmful repair; salvage with new numbers
