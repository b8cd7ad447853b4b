life feed
seed 176759717
operator repair
0 crash: power failure
1 harm: overwritten sector in varve-record.json
3 full disk
4 harm: overwritten sector in seg_0000000000.jss
6 full disk
7 harm: zeroed sector in seg_0000000001.jss
finish: repair
