life log
seed 182742018
operator verify
2 harm: missing file in format.json
finish: salvage that keeps the numbers
