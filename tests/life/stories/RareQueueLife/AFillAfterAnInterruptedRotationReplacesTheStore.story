life queue
seed 36
operator verify
85 enqueue
134 compact: compaction
154 backup: good backup
157 enqueue
158 harm: flipped bit in 00000000000000000001.tay
165 crash: power failure
finish: complete fill; salvage
