# SPDX-License-Identifier: MIT OR Apache-2.0
varve_module(mirror COLD
  FOLDERS .
  USES base io model engine_files jss remote)
