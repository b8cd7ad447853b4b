# SPDX-License-Identifier: MIT OR Apache-2.0
# What the chosen components need in order to compile. The manual gives the reason for each library.
varve_find_libraries(find_package REQUIRED)
set(varve_private_includes "")
if("rest" IN_LIST varve_parts)
  # Headers alone.
  find_path(VARVE_FLATBUFFERS flatbuffers/flatbuffers.h REQUIRED)
  # Headers alone, too: the library is loaded at the first use of an address.
  find_package(CURL 7.75 REQUIRED)
  list(APPEND varve_private_includes "${VARVE_FLATBUFFERS}" ${CURL_INCLUDE_DIRS})
endif()
if("tay" IN_LIST varve_parts)
  find_path(VARVE_CCTZ_INCLUDE cctz/time_zone.h REQUIRED)
  list(APPEND varve_private_includes "${VARVE_CCTZ_INCLUDE}")
endif()
if(VARVE_BUILD_TOOL)
  find_package(CLI11 REQUIRED)
  find_package(wslay REQUIRED)
endif()
