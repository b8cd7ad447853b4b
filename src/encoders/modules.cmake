# SPDX-License-Identifier: MIT OR Apache-2.0
varve_module(encoders HOTTEST
  FOLDERS . text
  USES base io model base_json store)

# arrow_codes.cpp sets up the header of xxHash by a macro, so nothing may have read that before.
varve_module(encoders_tables HOT
  FOLDERS arrow clickhouse parquet sqlite
  USES base io model engine_files encoders store
  LIBRARIES flatbuffers sqlite
  ALONE arrow/arrow_codes.cpp)
