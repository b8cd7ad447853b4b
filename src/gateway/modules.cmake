# SPDX-License-Identifier: MIT OR Apache-2.0
varve_module(gateway COLD
  FOLDERS .
  USES base io model http tay tay_queue)
