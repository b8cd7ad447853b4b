# SPDX-License-Identifier: MIT OR Apache-2.0
varve_module(python COLD
  FOLDERS .
  USES base io model engine engine_files engine_repair encoders store store_repair
  LIBRARIES pybind11)

varve_module(python_log WARM
  FOLDERS log
  USES base io model arena arena_log python store_repair)

varve_module(python_jobs COLD
  FOLDERS jobs
  USES base io model python tay tay_queue)

varve_module(python_scans WARM
  FOLDERS scans
  USES base io model engine engine_files encoders encoders_tables exports jss jss_admin python
       query query_session store)
