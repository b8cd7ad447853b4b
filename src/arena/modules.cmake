# SPDX-License-Identifier: MIT OR Apache-2.0
# A bare log. It reaches Warm's keys and transactions only through read/engine_calls.hpp.
varve_module(arena_log HOTTEST
  FOLDERS codec read write log
  USES base io model base_lz4 engine_files detect
  MAY_USE arena)

varve_module(arena HOTTEST
  FOLDERS . payload state warm commands
  USES base io model engine engine_files engine_repair base_json base_sha256 base_zstd arena_log
       arena_admin detect
  LIBRARIES argon2 crypto lz4)

varve_module(arena_admin COLD
  FOLDERS admin
  USES base io model engine engine_files engine_repair arena_log arena)
