# SPDX-License-Identifier: MIT OR Apache-2.0
varve_module(query HOT
  FOLDERS .
  USES base io model engine engine_files base_json encoders_tables query_module store
  LIBRARIES utf8proc)

# The extension for SQLite compiles this folder again, for its host's SQLite, and must not link the
# next.
varve_module(query_module HOT
  FOLDERS module
  USES base io model encoders query store
  LIBRARIES sqlite)

varve_module(query_session WARM
  FOLDERS session
  USES base io model base_json encoders_tables query query_module
  LIBRARIES sqlite)
