life log
seed 186729126
operator verify
1 truncate
3 harm: flipped bit in format.json
4 append
5 consume
8 append
9 drop
16 append
17 consume
19 harm: emptied file in seg_1.bin
20 append
26 consume
28 harm: emptied file in first_record
30 harm: salvage with new numbers
31 consume
finish
