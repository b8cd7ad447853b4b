# SPDX-License-Identifier: MIT OR Apache-2.0
# WARM, because a log or a document alone would need another precompiled header for COLD.
varve_module(detect WARM
  FOLDERS .
  USES base io model
  MAY_USE arena arena_log jss kladde kladde_document tay)
