# SPDX-License-Identifier: MIT OR Apache-2.0
# src/absent stands in for the formats that a program lacks, and for the remote client.
varve_module(store WARM
  FOLDERS .
  USES base io model engine engine_files engine_repair remote_common store_repair
  MAY_USE arena kladde tay jss)

varve_module(store_repair COLD
  FOLDERS backup repair
  USES base io model engine engine_files engine_repair store)

# Apart, because it needs every library of the program.
varve_module(store_version COLD
  FOLDERS version
  USES base
  LIBRARIES crypto zstd)
