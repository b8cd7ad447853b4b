life log
seed 210
operator verify
shows pruning after a repair without a loss
1 follow
2 fill or free
3 append
4 harm: flipped bit in format.json
5 fill or free
6 drop
7 repair: salvage that keeps the numbers
8 append
9 drop
123031 harm: overwritten sector in .varve-counts
12 repair
13 truncate
14 fill or free
15 harm: flipped bit in seg_0.bin
17265 harm: emptied file in committed_end
17 drop
19 backup
21 crash: power failure
23 drop
24 repair: recovered
26039 harm: emptied file in .varve-counts
26 append
27 harm: shortened file in seg_0.bin
28 truncate
29 harm: zeroed sector in seg_0.bin
31 drop
32 repair: salvage with new numbers
33 append
35 append
36 close
37 append
38 harm: shortened file in seg_0.bin
39 close
40 append
42 append
43 close
44 crash: kill
45 append
46 harm: flipped bit in seg_0.bin
48 read
49 follow
50 append
51 append
52 drop
53 consume
54 follow
55 repair: salvage with new numbers
56 truncate
57 fill or free
58 truncate
59 append
61 append
62 close
63 append
64 append
66 crash: power failure
68 append
69 harm: missing file in committed_end
70 repair
71 backup: copy
72 append
73 refuse a sync: sync refused; power failure
74 append
75 close
79 harm: missing file in seg_0.bin
81 repair: salvage with new numbers
82 append
83 harm: shortened file in seg_0.bin
84 harm: zeroed sector in format.json
85 append
86 append
87 backup: copy of damage
88 repair
89 close
90 append
91 backup: copy
92 append
93 close
94 fill or free
95 append
97 repair
98 append
99 append
finish
