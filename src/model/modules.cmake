# SPDX-License-Identifier: MIT OR Apache-2.0
varve_module(model WARM
  FOLDERS .
  USES base io)
