life log
seed 6250564
operator repair
0 append
2 append
4 append
5 append
10 append
11 append
15 append
16 append
17 harm: emptied file in committed_end
18 append
19 consume
20 consume
21 close
22 trouble the consumer
23 append
24 read
25 append
26 append
27 drop
28 crash: power failure
29 append
30 backup: copy of damage
31 close
32 append
36 trouble the consumer
37 append
38 repair
39 truncate
40 repair
41 fill or free
42 read
43 append
44 drop
48 fill or free
49 append
50 append
51 fill or free
52 drop
53 harm
54 trouble the consumer
55 harm: shortened file in seg_0.bin
finish: repair by salvage; harmful repair; salvage with new numbers
