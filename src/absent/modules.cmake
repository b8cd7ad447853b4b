# SPDX-License-Identifier: MIT OR Apache-2.0
varve_module(absent COLD
  FOLDERS .
  USES base io model)

varve_module(absent_log COLD
  FOLDERS log
  USES base io model absent
  MAY_USE arena arena_log)

varve_module(absent_documents COLD
  FOLDERS documents
  USES base io model absent
  MAY_USE kladde)

varve_module(absent_queue COLD
  FOLDERS queue
  USES base io model absent
  MAY_USE tay)

varve_module(absent_feed COLD
  FOLDERS feed
  USES base io model absent remote_common store
  MAY_USE explorer exports jss)
