life readers of kladde
seed 1
operator repair
shows limit: unnoticed restore
28 harm
29 harm
30 backup
37 seal
38 restore
39 seal
40 append
41 restore
42 seal
43 kill: kill
44 harm
45 harm
46 compact
47 compact
48 seal
49 append
50 append
finish
