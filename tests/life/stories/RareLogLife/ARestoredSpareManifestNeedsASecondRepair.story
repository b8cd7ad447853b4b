life log
seed 201718132
operator repair
2 append
4 append
13 append
25 append
28 append
29 drop
34 harm: overwritten sector in format.json
36 append
37 drop
39 backup: copy of damage
41 harm: emptied file in seg_0.bin
finish: repair by restore; harmful repair; restored
