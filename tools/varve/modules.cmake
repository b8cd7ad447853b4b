# SPDX-License-Identifier: MIT OR Apache-2.0
varve_module(main COLD
  FOLDERS .
  USES io cli)

varve_module(cli WARM
  FOLDERS cli terminal verbs/lines
  USES base io model engine engine_files engine_repair encoders remote_common store store_repair
       base_json base_zstd store_version verbs
  LIBRARIES cli11)

# The commands of every product.
varve_module(verbs COLD
  FOLDERS verbs verbs/inspect verbs/read verbs/torture verbs/write
  USES base io model engine engine_files engine_repair encoders remote_common store store_repair
       cli
  MAY_USE exports)

varve_module(verbs_service COLD
  FOLDERS verbs/service
  USES base io model engine engine_files engine_repair encoders remote_common store store_repair
       cli explorer http)

varve_module(verbs_job COLD
  FOLDERS verbs/job
  USES base io model engine engine_files engine_repair encoders remote_common store store_repair
       base_json io_text cli gateway http verbs verbs_service)

varve_module(verbs_feed WARM
  FOLDERS verbs/export verbs/network
  USES base io model engine engine_files engine_repair encoders remote_common store store_repair
       cli exports feed http mirror query query_session record remote verbs verbs_service)
