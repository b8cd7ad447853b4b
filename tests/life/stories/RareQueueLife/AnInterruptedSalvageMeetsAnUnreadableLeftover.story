life queue with terms
seed 124374840
operator verify
shows salvage --skip-unreadable
17 operator
18 enqueue
19 enqueue
20 enqueue
21 end a run
22 enqueue
23 backup: good backup
24 enqueue
25 enqueue
26 harm: zeroed sector in 00000000000000000001.tay
27 end a run
35 end a run
36 policy
37 operator: salvage --renumber; salvage
38 time passes
48 harm: missing file in .varve-terms
49 end a run
50 disk
51 policy
52 policy
53 retry
54 worker dies
55 crash: failed compaction; kill
56 disk
57 rotate
58 cancel
59 rotate
60 enqueue
61 harm: unreadable sector in 00000000000000000001.tay
62 disk
63 enqueue
64 release held jobs
65 compact: compaction
66 harm
67 operator
68 disk
69 release held jobs
70 rotate
71 enqueue
72 harm: zeroed sector in 00000000000000000002.tay
73 enqueue
74 enqueue
75 disk
76 rotate
84 end a run
85 operator: salvage; kill; interrupted repair; salvage --skip-unreadable
finish
