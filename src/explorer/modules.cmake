# SPDX-License-Identifier: MIT OR Apache-2.0
varve_module(explorer COLD
  FOLDERS . services
  USES base io model engine engine_files encoders http remote_common store store_repair)

varve_module(explorer_archive WARM
  FOLDERS archive
  USES base io model engine engine_files encoders explorer http jss query store_repair)
