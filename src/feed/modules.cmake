# SPDX-License-Identifier: MIT OR Apache-2.0
varve_module(feed COLD
  FOLDERS .
  USES base io model engine engine_files engine_repair database exports jss record record_history remote)
