# SPDX-License-Identifier: MIT OR Apache-2.0
# Every library the project uses, found through pkg-config or CMake's own modules. The reasons for
# each are in docs/internals/dependencies.md.
find_package(Threads REQUIRED)
find_package(OpenSSL REQUIRED COMPONENTS Crypto)
find_package(PkgConfig REQUIRED)
pkg_check_modules(VARVE_ZSTD REQUIRED IMPORTED_TARGET libzstd)
pkg_check_modules(VARVE_LZ4 REQUIRED IMPORTED_TARGET liblz4)
pkg_check_modules(VARVE_XXHASH REQUIRED IMPORTED_TARGET libxxhash)
pkg_check_modules(VARVE_ISAL REQUIRED IMPORTED_TARGET libisal)
pkg_check_modules(VARVE_ARGON2 REQUIRED IMPORTED_TARGET libargon2)
pkg_check_modules(VARVE_SQLITE REQUIRED IMPORTED_TARGET sqlite3)
# It has neither a CMake nor a pkg-config file in Debian.
find_path(VARVE_CCTZ_INCLUDE cctz/time_zone.h REQUIRED)
find_library(VARVE_CCTZ cctz REQUIRED)
# Headers alone.
find_path(VARVE_FLATBUFFERS flatbuffers/flatbuffers.h REQUIRED)
# Headers alone, too: the library is loaded at the first use of an address.
find_package(CURL 7.75 REQUIRED)
find_package(simdjson REQUIRED)
find_package(fmt REQUIRED)
if(VARVE_BUILD_TOOL)
  find_package(CLI11 REQUIRED)
  find_package(wslay REQUIRED)
endif()
