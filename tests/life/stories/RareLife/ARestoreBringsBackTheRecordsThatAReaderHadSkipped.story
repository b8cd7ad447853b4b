life readers of kladde
seed 124374832
operator repair
shows dataset: refused
28 kill: kill
39 backup
40 compact
41 seal
42 restore
45 retain
finish
