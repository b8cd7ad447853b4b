life log
seed 204263597
operator repair
2 append
3 close
4 append
5 restore
6 consume
7 backup: copy
8 append
9 append
10 harm: missing file in seg_0.bin
11 append
12 append
13 harm: flipped bit in seg_2.bin
14 consume
15 repair: consent to unproven data; repair by fill; harmful repair; records filled; salvage with new numbers
16 close
17 append
18 harm: flipped bit in seg_3.bin
19 harm: missing file in seg_0.bin
20 append
21 repair: repair by salvage; harmful repair; salvage with new numbers
22 append
23 fill or free
24 append
25 append
26 harm: emptied file in seg_2.bin
27 close
32 harm: shortened file in seg_3.bin
33 close
34 consume
35 repair: repair by salvage; harmful repair; salvage with new numbers
36 append
37 consume
38 repair
39 repair
40 append
41 repair
42 read
43 backup: copy
44 append
45 append
46 repair
47 crash: kill
48 consume
49 append
50 repair
51 consume
52 repair
53 append
54 drop
55 crash: kill
56 append
57 append
58 drop
59 close
60 append
61 harm: flipped bit in seg_1.bin
62 harm: emptied file in format.json
63 repair: repair by salvage; harmless repair; salvage that keeps the numbers
64 fill or free
65 append
67212 harm: missing file in seg_1.bin
67 append
68 consume
69 repair: repair by fill; harmless repair; records filled; salvage that keeps the numbers
finish
