life log
seed 107397441
operator verify
67 consume
69 append
74 drop
77 harm: missing file in format.json
finish
