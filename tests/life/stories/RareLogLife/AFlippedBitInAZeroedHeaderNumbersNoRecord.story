life log
seed 60000015
operator verify
shows zeroed sector
0 append
1 append
2 append
3 close
4 append
5 close
6 truncate
7 append
8 append
9 append
11 append
13 append
14 read
15 append
16 drop
17 read
18 append
19 append
20 append
22 append
23 follow
24 close
26 drop
27 close
28 read
29 truncate
30 append
31 append
32 harm: unreadable sector in format.json
33 close
34 repair
35 append
36 append
37 drop
38 crash: kill
39 append
40 truncate
43 append
44 append
45 close
46 append
47 append
48 fill or free
49 append
50 append
52 drop
53 read
54 backup
55 harm: flipped bit in seg_0.bin
57 append
58 drop
59 drop
60 repair: salvage that keeps the numbers
61 fill or free
62 append
63 harm: flipped bit in seg_0.bin
65 backup
66 close
67 read
68 drop
69 harm: zeroed sector in seg_0.bin
70 read
71 backup
72 harm: flipped bit in seg_0.bin
73 append
74 read
75 append
76 append
77 close
78 append
79 refuse a sync
80 harm: salvage with new numbers
81 append
84 crash: kill
86 repair
87 append
88 close
89 drop
90 append
91 crash: power failure
92 append
93 drop
94 append
95 crash: power failure
97 close
99 repair
finish
