life readers of jss
seed 71303332
operator repair
10 append
15 retain
16 kill: kill
19 backup
20 append
21 append
27 append
31 restore
35 append
36 append
37 seal
38 kill: kill
41 harm: flipped bit in seg_0000000000.jss; repaired; repair by salvage; harmful repair
42 append
44 append
finish
