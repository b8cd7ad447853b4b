# SPDX-License-Identifier: MIT OR Apache-2.0
varve_module(main COLD
  FOLDERS .
  USES io cli)

# The commands of every product.
varve_module(cli COLD
  FOLDERS cli verbs verbs/inspect verbs/read verbs/torture verbs/write
  USES base base_json base_zstd io model engine engine_files engine_repair encoders remote_common store
       store_repair store_version cli_streams
  MAY_USE exports
  LIBRARIES cli11)

# What each line of their input and output passes through.
varve_module(cli_streams WARM
  FOLDERS terminal verbs/lines
  USES base base_json base_zstd io model encoders cli)

varve_module(verbs_service COLD
  FOLDERS verbs/service
  USES base io model engine engine_files engine_repair encoders remote_common store store_repair
       cli cli_streams explorer http)

varve_module(verbs_job COLD
  FOLDERS verbs/job
  USES base io model engine engine_files engine_repair encoders remote_common store store_repair
       base_json io_text cli cli_streams gateway http verbs_service)

varve_module(verbs_feed WARM
  FOLDERS verbs/export verbs/network
  USES base io model engine engine_files engine_repair encoders remote_common store store_repair
       cli cli_streams database exports feed http mirror query query_session record remote
       verbs_service)
