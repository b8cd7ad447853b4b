life queue with terms
seed 201717482
operator repair
9 operator
10 enqueue
13 crash: compaction; kill
14 end a run
19 disk
20 harm: emptied file in 00000000000000000002.tay
21 policy
22 retry
33 operator: repair by salvage; harmful repair
34 harm: overwritten sector in 00000000000000000002.tay
35 enqueue
36 compact: compaction
43 harm
44 end a run
53 operator
54 enqueue
55 cancel
56 harm: zeroed sector in 00000000000000000001.tay
57 compact: failed compaction
58 harm
59 operator: repair by salvage; harmful repair
60 end a run
61 harm: shortened file in 00000000000000000002.tay
62 hours pass
63 time passes
64 crash: power failure
69 compact
70 crash
71 harm: flipped bit in 00000000000000000002.tay
72 stop
73 end a run
74 operator: kill; interrupted repair; repair by salvage; harmful repair; repair by salvage; harmful repair
finish
