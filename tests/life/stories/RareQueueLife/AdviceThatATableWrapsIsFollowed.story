life queue
seed 119979756
operator verify
4 enqueue
5 end a run
6 enqueue
7 enqueue
8 operator
9 enqueue
10 retry
11 harm: overwritten sector in 00000000000000000001.tay
12 operator: salvage
13 operator
14 disk
15 enqueue
18 end a run
19 crash: kill
20 harm: zeroed sector in STORE
21 enqueue
22 harm: shortened file in 00000000000000000001.tay
23 time passes
38 operator: salvage; repair on a full disk
39 enqueue
40 end a run
41 rotate
42 stop
43 enqueue
44 operator
45 rotate
46 harm: missing file in 00000000000000000002.tay
47 harm
48 enqueue
49 compact
50 backup
51 end a run
52 end a run
53 end a run
54 release held jobs
55 release held jobs
56 end a run
57 harm: zeroed sector in 00000000000000000001.tay
58 operator: salvage --renumber; salvage; kill; interrupted repair
59 end a run
60 operator
61 enqueue
62 harm: shortened file in 00000000000000000001.tay
63 harm: flipped bit in 00000000000000000001.tay
64 operator: salvage
finish
