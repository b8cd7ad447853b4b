life queue
seed 4
operator repair
shows limit: unreadable leftover of a queue
131 enqueue
133 crash: failed compaction; kill
140 harm: overwritten sector in 00000000000000000002.tay
finish
