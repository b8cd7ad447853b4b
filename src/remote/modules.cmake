# SPDX-License-Identifier: MIT OR Apache-2.0
varve_module(remote_common COLD
  FOLDERS common
  USES base io)

# Of http, the client needs only the messages, which are a header.
varve_module(remote COLD
  FOLDERS .
  USES base io model engine engine_files base_json io_text jss remote_common store store_repair
  MAY_USE http
  LIBRARIES crypto curl)
