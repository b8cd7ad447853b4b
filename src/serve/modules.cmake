# SPDX-License-Identifier: MIT OR Apache-2.0
varve_module(serve WARM
  FOLDERS .
  USES base io model base_json explorer http jss)
