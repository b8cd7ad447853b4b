# SPDX-License-Identifier: MIT OR Apache-2.0
varve_module(jss HOT
  FOLDERS . codec payload read state write index lexicon commands
  USES base io model engine engine_files engine_repair base_json base_sha256 base_zstd io_text
       jss_admin)

varve_module(jss_admin COLD
  FOLDERS admin
  USES base io model engine engine_files engine_repair jss)
