life log with repeated records
seed 32638861
operator repair
4 backup
5 take
6 drop
7 backup
8 backup
10 restore
11 restore
14 backup
finish
