life log
seed 204263811
operator verify
1 harm: overwritten sector in format.json
8 repair: salvage that keeps the numbers
9 harm: missing file in seg_0.bin
finish
