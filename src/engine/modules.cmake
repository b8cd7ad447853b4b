# SPDX-License-Identifier: MIT OR Apache-2.0
# What a writer needs of the engine.
varve_module(engine_files WARM
  FOLDERS files
  USES base io model
  MAY_USE engine)

varve_module(engine HOTTEST
  FOLDERS .
  USES base io model base_json base_sha256 engine_files)

varve_module(engine_repair COLD
  FOLDERS backup fill replace
  USES base io model engine engine_files base_json base_sha256)
