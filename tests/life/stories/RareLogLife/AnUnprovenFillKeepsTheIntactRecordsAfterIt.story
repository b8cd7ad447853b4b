life log
seed 910034
operator verify
shows damage
0 append
1 follow
2 append
3 append
4 append
5 crash: kill
6 append
7 truncate
10 close
11 append
12 backup: copy
13 refuse a sync: sync refused; power failure
14 fill or free
15 crash: kill
16 append
17 append
18 truncate
19 append
20 append
21 truncate
22 crash: kill
23 append
24 crash: kill
25 crash: kill
26 restore: restored
27 crash: kill
28 repair
29 append
30 fill or free
31 append
32 read
33 drop
36 append
37 backup: copy
38 harm: zeroed sector in seg_1.bin
39 append
41 harm: flipped bit in seg_0.bin
42 backup: copy of damage
46 repair: salvage with new numbers
47 refuse a sync
48 append
49 append
50 append
51 restore
52 append
53 backup: copy
54 crash: kill
55 truncate
56 backup: copy
59 drop
60 read
61 harm: overwritten sector in seg_0.bin
62 append
63 append
64 crash: power failure
65 consume
66 append
67 append
68 repair: salvage with new numbers
69 refuse a sync: sync refused; power failure
70 backup: copy
71 append
72 read
73 append
74 drop
75 crash: power failure
76 read
77 drop
81 append
82 append
86 harm: shortened file in seg_2.bin
87 close
89 crash: kill
90 repair: salvage with new numbers
91 append
92 append
93 close
94 truncate
95 append
96 harm: shortened file in seg_0.bin
97 append
98 append
99 crash: power failure
finish: salvage with new numbers

life log
seed 910253
operator verify
shows damage
0 drop
1 read
2 append
3 close
4 append
5 append
6 trouble the consumer
7 append
8 truncate
9 append
11 drop
12 harm: missing file in .varve-counts
13 repair
14 truncate
15 append
16 append
17 append
18 close
19 append
20 append
21 append
22 harm: missing file in format.json
23 repair
24 append
25 close
26 truncate
27 consume
28 append
29 backup: copy
30 drop
32 close
33 harm: overwritten sector in seg_0.bin
34 repair: records filled; salvage that keeps the numbers
35 fill or free
37 consume
38 backup
39 append
40 drop
41 truncate
43 truncate
44 close
45 append
46 read
47 backup: copy
48 harm: unreadable sector in seg_0.bin
49 append
50 truncate
51 append
52 repair: records filled; salvage with new numbers
53 backup
54 append
55 append
56 append
57 harm: emptied file in seg_0.bin
58 harm: shortened file in committed_end
59 drop
60 append
61 append
62 close
63 append
64 drop
65 append
67 consume
68 harm: missing file in format.json
69 harm: salvage with new numbers
70 append
71 append
72 append
73 append
74 drop
75 append
76 consume
77 fill or free
78 truncate
79 close
80 append
82 backup: copy
83 consume
84 append
85 consume
86 append
87 consume
89 drop
90 backup: copy
91 append
92 backup: copy
93 harm: flipped bit in seg_0.bin
94 consume
96 drop
97 append
98 harm: emptied file in seg_0.bin
99 harm
finish: salvage with new numbers
