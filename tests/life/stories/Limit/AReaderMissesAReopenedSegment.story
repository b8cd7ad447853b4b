life archive
seed 200676108
operator verify
shows limit: unnoticed restore
0 backup: good backup
3 seal
5 export
41 restore: restored
42 record
43 compact
46 crash: power failure
48 harm: missing file in seg_0000000000.jss
54 new table
finish
