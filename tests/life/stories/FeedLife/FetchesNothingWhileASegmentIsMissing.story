life feed with a lexicon
seed 530018119
operator repair
0 harm: overwritten sector in varve-record-scope.json
1 lose archive: lost archive; repair
2 backup
3 settle
4 settle
5 database outage
6 change lexicon
7 harm: missing file in seg_0000000001.jss
8 restore: restored database
9 crash: kill
10 harm: missing file in seg_0000000003.jss; repair
11 change lexicon
12 lose archive: lost archive
13 crash: power failure
14 crash: kill
15 full disk
16 delete rows
17 add column
finish
