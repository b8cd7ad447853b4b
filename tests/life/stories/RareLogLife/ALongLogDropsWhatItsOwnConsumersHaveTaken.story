life log with consumers
seed 211628719
operator repair
0 append
2 append
3 crash: kill
4 append
5 crash: power failure
7 append
9 append
12 append
14 append
16 drop
17 append
18 crash: kill
19 drop
20 append
21 arrive
22 crash: kill
23 append
finish
