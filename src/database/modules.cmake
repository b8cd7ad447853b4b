# SPDX-License-Identifier: MIT OR Apache-2.0
varve_module(database WARM
  FOLDERS . interface drivers schema rows gaps
  USES base io model engine engine_files engine_repair base_json encoders encoders_tables exports
       query store
  LIBRARIES pq sqlite)
