life feed with a history
seed 1019
operator repair
17 harm: emptied file in seg_0000000000.jss
21 full disk
24 long outage
26 lose archive: lost archive; repair
29 lose archive: lost archive
30 crash: kill
31 flip a bit in a note: flipped bit in varve-feed.json
finish
