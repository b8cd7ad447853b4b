life log
seed 213
operator verify
shows foreign place
shows limit: dropped records return
0 append
1 consume
2 append
3 crash: power failure
4 fill or free
5 fill or free
6 read
7 append
8 read
9 crash: power failure
10 consume
11 harm
12 append
13 append
14 drop
15 append
16 repair
17 append
18 drop
19 append
20 backup: copy
21 append
22 crash: kill
23 harm: emptied file in first_record
24 truncate
25 append
26 drop
29 append
30 append
31 close
32 drop
33 append
34 append
35 append
36 append
37 repair
38 drop
39 refuse a sync
40 append
41 append
42 append
43 append
44 crash: kill
45 backup: copy
46 fill or free
47 append
49 append
50 append
52 drop
53 consume
54 harm: unreadable sector in seg_1.bin
55 append
56 consume
57 repair: unreadable sector salvaged; records filled; salvage that keeps the numbers
58 append
59 append
61 backup: copy
62 append
63 append
64 append
65 append
66 append
67 harm: emptied file in seg_1.bin
68 backup: copy of damage
69 repair: salvage with new numbers
70 append
71 append
74 crash: power failure
75 backup: copy
76 consume
77 append
78 append
80 truncate
81 trouble the consumer: foreign place
82 trouble the consumer: foreign place
83 append
85 harm: missing file in format.json
86 close
87 append
88 append
89 repair
90 backup: copy
91 append
92 append
93 harm: emptied file in seg_4.bin
94 backup: copy of damage
95 repair: salvage with new numbers
96 close
98 append
finish
