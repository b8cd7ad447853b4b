life document
seed 32638521
operator verify
0 crash: created; kill
1 disk
2 change
3 backup: backup verified
4 sync
5 disk
6 sync
7 repair
8 close
9 transaction
10 repair
11 backup: backup verified
12 harm: zeroed sector in shop
13 harm: overwritten sector in shop
14 harm: flipped bit in shop
15 backup
16 change
17 change
18 change
19 sync
20 change
21 harm: overwritten sector in shop
22 harm: flipped bit in shop
23 sync
24 change
25 backup
26 sync
27 refresh
28 backup
29 change
30 repair: salvaged; filled
31 transaction
32 transaction
33 review
34 repair
35 repair
36 close
37 harm: flipped bit in shop
38 disk
39 change
40 harm: shortened file in shop
41 crash: power failure
42 change
43 disk
44 inspect
45 purge
46 repair: salvaged
47 disk
48 change
49 sync
50 backup: backup held
51 harm: flipped bit in shop
52 crash: power failure
53 sync
54 change
55 refresh
56 transaction
57 harm: flipped bit in shop
58 harm: zeroed sector in shop
59 refresh
60 inspect
61 transaction
62 backup
63 harm: unreadable sector in shop
64 change
65 disk
99 change
100 repair: salvaged
101 refresh
102 disk
103 change
104 harm: shortened file in shop
105 change
106 backup
107 change
108 change
109 transaction
110 sync
111 flush
112 repair: advised restore; restored
113 change
114 change
115 crash: power failure
116 backup: backup held
117 transaction
118 repair
119 change
120 backup: backup verified
121 change
122 change
123 repair
124 change
125 transaction
126 backup: backup verified
127 crash: power failure
128 change
129 change
130 harm: flipped bit in shop
131 repair
finish
