life log
seed 21
operator verify
shows limit: unpublished generation
73 crash: kill
74 harm: zeroed sector in a temporary file
finish
