life queue
seed 32000414
operator repair
shows repair by restore
0 end a run
1 harm: overwritten sector in 00000000000000000001.tay
4 harm: flipped bit in STORE
5 operator: repair by salvage; harmless repair
6 crash: kill
7 backup: good backup
8 worker dies
9 rotate
10 enqueue
11 worker dies
12 time passes
14 retry
15 end a run
16 harm: emptied file in 00000000000000000001.tay
17 end a run
18 end a run
19 end a run
20 end a run
21 stop
22 end a run
23 time passes
24 end a run
25 end a run
26 end a run
27 time passes
28 end a run
29 enqueue
30 backup
31 operator: repair by restore; harmful repair; restore
32 operator
33 time passes
36 crash: kill
37 crash: power failure
38 enqueue
39 cancel
40 time passes
41 enqueue
42 harm: missing file in 00000000000000000001.tay
43 policy
44 enqueue
45 backup
46 enqueue
47 harm: unreadable sector in .varve-policies
48 end a run
49 end a run
50 harm
51 enqueue
52 end a run
53 enqueue
54 retry
55 enqueue
56 enqueue
57 end a run
58 stop
59 enqueue
60 end a run
61 enqueue
62 backup
63 time passes
64 rotate
65 worker dies
66 retry
68 operator: repair by restore; harmful repair; restore
finish
