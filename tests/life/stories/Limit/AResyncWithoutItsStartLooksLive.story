life feed with a history
seed 530018003
operator repair
shows limit: resync without its start
0 long outage
1 restore
2 crash: kill
finish
