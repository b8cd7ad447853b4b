# SPDX-License-Identifier: MIT OR Apache-2.0
varve_module(record WARM
  FOLDERS . archive stream
  USES base io model engine engine_files engine_repair io_text jss record_history remote store
  LIBRARIES crypto wslay zstd)

varve_module(record_history COLD
  FOLDERS accounts history
  USES base io model base_json jss record remote)
