life document
seed 32638534
operator repair
0 crash: created; kill
1 close
2 repair
3 backup: backup verified
4 backup: backup verified
5 crash: power failure
6 transaction
7 flush
8 transaction
9 sync
10 sync
11 change
12 transaction
13 inspect
14 close
15 change
16 transaction
17 refresh
18 refresh
19 change
20 change
21 crash: kill
22 change
23 crash: kill
24 backup: backup verified
25 backup: backup verified
26 repair
27 repair
28 refresh
29 harm: flipped bit in shop
30 backup: backup verified
31 repair
32 repair
33 change
34 change
35 repair
36 change
37 close
38 close
39 crash: kill
40 sync
41 change
42 change
43 review
44 harm: unreadable sector in shop
45 purge
46 change
47 change
48 refresh
49 change
50 repair
51 close
52 change
53 backup: backup verified
54 refresh
55 sync
56 change
57 disk
58 change
59 close
60 inspect
61 crash: kill
62 change
63 change
64 change
65 review
66 change
67 repair
68 harm: flipped bit in shop
69 backup: backup verified
70 harm: zeroed sector in shop
71 repair: consent to unproven data; repair by fill; harmful repair
72 refresh
73 sync
74 refresh
75 disk
76 change
77 compact
78 backup: backup held
79 change
80 crash: power failure
81 change
82 repair
83 close
84 backup: backup verified
finish
