life document
seed 38028411
operator verify
5 sync: created
6 compact
9 transaction
10 close
21 transaction
22 crash: kill
23 change
25 close
29 transaction
44 backup: backup verified
46 close
48 change
49 disk
50 close
51 harm: overwritten sector in shop
52 inspect
53 flush
54 inspect
55 repair: advised restore; restored
56 harm: flipped bit in shop
57 refresh
58 close
59 harm: flipped bit in shop
60 change: went back
finish

life document
seed 38028476
operator repair
0 transaction: created
1 transaction
10 disk
11 repair
12 close
13 close
16 disk
17 change
18 backup: backup verified
19 change
20 compact
21 repair
22 disk
23 repair
33 sync
34 transaction
35 close
36 harm: flipped bit in shop
37 refresh
38 change
39 sync
40 change
41 transaction
63 refresh
64 harm: zeroed sector in shop
65 harm: zeroed sector in shop
76 change
77 change
78 transaction
79 change
80 repair: restored
81 backup: backup verified
82 disk
83 inspect
84 disk
85 harm: flipped bit in shop
86 transaction: went back
finish
