# SPDX-License-Identifier: MIT OR Apache-2.0
varve_module(io WARM
  FOLDERS .
  USES base)

varve_module(io_text COLD
  FOLDERS text
  USES base base_zstd io)
