life log
seed 83000240
operator repair
shows shortened file
shows limit: cut end of a log
0 backup: copy
1 truncate
3 drop
4 drop
5 append
6 drop
7 harm
8 append
9 backup: copy
10 append
11 crash: kill
12 drop
13 backup: copy
14 fill or free
15 append
17 harm: unreadable sector in seg_0.bin
18 backup
19 repair: repair by salvage; harmful repair; salvage that keeps the numbers
20 append
21 drop
22 append
23 append
24 append
25 append
26 drop
27 truncate
28 backup: copy
29 harm
30 append
31 append
32 read
33 close
34 backup: copy
35 truncate
36 restore: restored
37 harm: flipped bit in seg_0.bin
38 harm: overwritten sector in format.json
39 append
41 close
42 close
44 append
45 append
46 append
47 append
50 follow
51 append
52 fill or free
33053 harm: flipped bit in format.json
54 close
55 append
57 append
58 read
59 read
60 append
61 restore: restored
62 close
63 read
65 append
72067 harm: emptied file in CURRENT
69 close
70 repair: repair by fill; harmless repair; salvage that keeps the numbers
71 drop
48074 harm: flipped bit in committed_end
75 harm: shortened file in seg_0.bin
76 append
77 harm: flipped bit in seg_0.bin
78 append
79 append
81 append
82 repair
83 append
84 backup: copy
85 append
86 append
87 crash: kill
88 read
89 drop
90 truncate
91 append
92 backup: copy
94 append
95 backup: copy
99 append
finish
