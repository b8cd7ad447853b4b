# SPDX-License-Identifier: MIT OR Apache-2.0
varve_module(tay HOTTEST
  FOLDERS . codec payload read state write commands
  USES base io model engine engine_files base_json base_sha256 tay_queue tay_admin
  LIBRARIES cctz)

# A job's time goes into its syncs, its socket and its worker.
varve_module(tay_queue WARM
  FOLDERS queue queue/files queue/engine queue/server
  USES base io model engine engine_files engine_repair detect tay)

varve_module(tay_admin COLD
  FOLDERS admin
  USES base io model engine engine_files engine_repair tay tay_queue)
