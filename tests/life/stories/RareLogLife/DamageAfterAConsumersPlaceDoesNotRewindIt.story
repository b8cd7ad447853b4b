life log with divisible batches
seed 38028915
operator verify
3 append
7 append
11 crash: power failure
12 append
14 trouble the consumer
16 fill or free
21 consume
22 backup
23 append
24 append
25 append
26 append
27 close
28 append
29 harm: flipped bit in seg_0.bin
33 follow
34 repair: salvage with new numbers
35 append
36 crash: kill
37 close
38 crash: power failure
39 trouble the consumer
40 harm: flipped bit in seg_2.bin
41 fill or free
45 read
46 read
47 harm: overwritten sector in seg_1.bin
48 append
49 append
50 consume
finish: salvage with new numbers
