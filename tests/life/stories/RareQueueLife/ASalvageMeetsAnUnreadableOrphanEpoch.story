life queue
seed 38028708
operator verify
0 enqueue
1 policy
2 worker dies
3 time passes
4 operator
5 end a run
6 time passes
7 worker dies
8 rotate
9 time passes
10 operator
11 time passes
12 end a run
13 end a run
14 enqueue
15 worker dies
16 disk
17 harm: shortened file in 00000000000000000001.tay
18 release held jobs
19 enqueue
20 end a run
21 release held jobs
22 end a run
23 operator: salvage --renumber; salvage; repair on a full disk
24 end a run
25 end a run
26 enqueue
27 end a run
28 end a run
29 end a run
30 operator
31 crash: power failure
32 operator
33 rotate
34 end a run
35 disk
36 enqueue
37 crash: power failure
38 cancel
39 crash: failed compaction; kill
40 end a run
41 end a run
42 enqueue
43 enqueue
44 end a run
45 end a run
46 hours pass
47 policy
48 time passes
49 operator
50 enqueue
51 enqueue
52 disk
53 end a run
54 policy
55 end a run
56 backup
57 harm: shortened file in 00000000000000000002.tay
58 enqueue
59 time passes
60 operator
61 time passes
62 compact: compaction
63 end a run
64 enqueue
65 end a run
66 rotate
67 end a run
68 time passes
69 enqueue
70 enqueue
71 end a run
72 enqueue
73 harm: overwritten sector in 00000000000000000002.tay
74 retry
75 hours pass
76 enqueue
77 time passes
78 end a run
79 enqueue
80 enqueue
81 rotate
82 end a run
83 operator
84 operator
85 cancel
86 time passes
87 operator
88 backup: good backup
89 harm: unreadable sector in 00000000000000000001.tay
90 release held jobs
91 policy
92 time passes
93 end a run
94 end a run
133 backup: good backup
134 operator
135 retry
136 time passes
137 harm: overwritten sector in 00000000000000000002.tay
138 enqueue
139 end a run
140 enqueue
141 crash: power failure
142 stop
143 enqueue
144 time passes
145 enqueue
146 crash
147 time passes
148 harm: emptied file in STORE-V2
149 enqueue
150 enqueue
151 crash
152 enqueue
153 end a run
154 rotate
155 operator: complete fill; salvage; salvage --skip-unreadable
finish
