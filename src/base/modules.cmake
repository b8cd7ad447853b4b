# SPDX-License-Identifier: MIT OR Apache-2.0
varve_module(base HOTTEST
  FOLDERS .
  LIBRARIES system isal xxhash)

# Each further library has a folder, so that a product links only its own.
varve_module(base_lz4 HOTTEST
  FOLDERS lz4
  USES base
  LIBRARIES lz4)

varve_module(base_zstd HOTTEST
  FOLDERS zstd
  USES base
  LIBRARIES zstd)

varve_module(base_sha256 HOTTEST
  FOLDERS sha256
  USES base
  LIBRARIES crypto)

varve_module(base_json WARM
  FOLDERS json
  USES base
  LIBRARIES simdjson)
