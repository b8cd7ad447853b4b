# SPDX-License-Identifier: MIT OR Apache-2.0
varve_module(c WARM
  FOLDERS .
  USES base io model
  MAY_USE store)

varve_module(c_log WARM
  FOLDERS log
  USES base arena_log)

varve_module(c_jobs WARM
  FOLDERS jobs
  USES base io model c tay tay_queue)

varve_module(c_stores WARM
  FOLDERS stores
  USES base io model engine engine_files engine_repair c encoders store store_repair store_version)
