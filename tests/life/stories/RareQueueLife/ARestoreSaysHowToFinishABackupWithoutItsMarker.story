life queue
seed 6250134
operator verify
3 harm: missing file in STORE
4 crash: power failure
17 backup: good backup
finish: restore
