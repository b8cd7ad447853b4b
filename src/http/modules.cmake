# SPDX-License-Identifier: MIT OR Apache-2.0
varve_module(http WARM
  FOLDERS .
  USES base io
  LIBRARIES crypto wslay)
