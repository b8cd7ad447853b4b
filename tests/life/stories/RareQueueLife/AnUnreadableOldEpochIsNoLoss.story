life queue
seed 555000124
operator repair
0 enqueue
1 harm: overwritten sector in 00000000000000000001.tay
2 crash: kill
3 end a run
4 cancel
5 end a run
6 release held jobs
7 time passes
8 enqueue
9 time passes
10 crash
11 harm
12 enqueue
13 enqueue
14 end a run
15 operator: repair by salvage; harmful repair
16 enqueue
17 cancel
18 time passes
19 time passes
20 time passes
21 worker dies
22 end a run
23 enqueue
24 crash: power failure
25 end a run
26 worker dies
27 stop
28 time passes
29 time passes
30 end a run
31 end a run
32 enqueue
33 time passes
34 end a run
35 end a run
36 enqueue
37 cancel
38 cancel
39 harm: overwritten sector in 00000000000000000001.tay
40 policy
41 operator: repair by salvage; harmful repair
42 enqueue
43 enqueue
44 harm: overwritten sector in 00000000000000000001.tay
45 disk
46 harm
47 backup
48 end a run
49 cancel
50 operator: repair on a full disk; repair by salvage; harmful repair
51 harm: zeroed sector in 00000000000000000001.tay
52 end a run
53 enqueue
54 end a run
55 enqueue
56 crash: kill
57 operator: power failure; interrupted repair; repair by salvage; harmful repair; repair by salvage; harmful repair
58 enqueue
59 enqueue
60 retry
61 crash: compaction; kill
62 release held jobs
63 time passes
64 stop
65 crash: kill
66 release held jobs
67 harm: unreadable sector in 00000000000000000002.tay
68 enqueue
69 operator
70 backup: good backup
71 release held jobs
72 end a run
73 enqueue
74 backup: good backup
75 retry
76 crash: kill
77 end a run
78 harm: zeroed sector in 00000000000000000001.tay
79 retry
80 stop
81 enqueue
82 harm
83 enqueue
84 crash
85 crash
86 stop
87 harm
88 disk
89 crash
90 compact
91 enqueue
92 operator: kill; interrupted repair; repair by fill; harmless repair; repair by fill; harmless repair
finish
