# SPDX-License-Identifier: MIT OR Apache-2.0
varve_module(exports WARM
  FOLDERS . dataset
  USES base io model engine engine_files engine_repair base_json encoders encoders_tables query
       query_session remote store
  LIBRARIES sqlite)
