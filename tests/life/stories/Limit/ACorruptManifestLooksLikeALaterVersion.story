life log
seed 200675829
operator verify
shows limit: manifest of a later version
12 harm: flipped bit in format.json
finish
