life log
seed 201718007
operator repair
43 append
44 consume
45 drop
50 harm: zeroed sector in mail.place
52 harm: unreadable sector in mail.place
finish: repair by salvage; harmful repair; salvage that keeps the numbers
