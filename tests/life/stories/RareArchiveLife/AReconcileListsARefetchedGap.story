life archive
seed 38029198
operator repair
94 outage
96 record
98 crash: kill
99 seal
105 record
106 export
107 crash: power failure
108 crash: kill
109 record
110 outage
111 record
119 crash: power failure
123 outage
finish
