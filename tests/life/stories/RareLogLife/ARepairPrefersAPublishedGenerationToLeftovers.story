life log with divisible batches
seed 60000022
operator repair
shows limit: replaced generation without CURRENT
0 append
1 append
2 append
868 crash: power failure
15 close
25 harm: missing file in CURRENT
20 read
21 read
33 repair: consent to discard; repair by salvage; harmful repair; salvage with new numbers
finish

life log with divisible batches
seed 60000022
operator repair
0 append
1 append
2 append
4 append
5 drop
6 read
7 drop
8 close
9 append
10 append
11 append
12 read
13 crash: kill
15 close
16 harm
17 append
19 append
20 read
21 read
22 repair
23 append
24 append
25 harm: missing file in CURRENT
26 close
27 backup: copy of damage
28 append
29 truncate
30 append
31 harm: overwritten sector in format.json
32 drop
33 repair: repair by salvage; harmful repair; salvage with new numbers
34 drop
35 drop
36 backup
37 append
38 close
39 backup
40 fill or free
41 append
42 append
43 append
44 drop
45 append
46 append
47 drop
48 drop
49 harm: unreadable sector in seg_0.bin
50 read
51 append
52 read
53 repair: repair by salvage; harmful repair; salvage with new numbers
54 read
55 refuse a sync
57 read
58 append
59 append
60 crash: kill
61 close
62 append
63 harm: unreadable sector in format.json
64 append
30066 harm: missing file in seg_1.bin
68 drop
69 backup
70 drop
71 harm: emptied file in committed_end
72 drop
73 drop
74 harm: consent to unproven data; repair by fill; harmful repair; salvage that keeps the numbers
77 drop
78 drop
79 backup: copy
80 append
82 append
83 drop
84 append
85 harm: missing file in seg_0.bin
86 append
87 backup: copy of damage
88 backup: copy of damage
89 harm: shortened file in committed_end
90 append
91 repair: repair by salvage; harmful repair; salvage with new numbers
92 fill or free
93 crash: power failure
94 crash: kill
95 append
98 append
99 backup: copy
finish
