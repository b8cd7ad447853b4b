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
# What varve/log.hpp needs once the linker has dropped the code that it does not call. Without
# sections, or with a parent's instrumentation, the linker may be unable to drop it.
if(varve_section_options AND PROJECT_IS_TOP_LEVEL AND NOT CMAKE_CXX_FLAGS MATCHES "-fsanitize")
  set(varve_log_libraries Threads::Threads ${CMAKE_DL_LIBS} varve::dependency_FMT
      PkgConfig::VARVE_XXHASH PkgConfig::VARVE_ISAL PkgConfig::VARVE_LZ4)
  set(varve_log_modules fmt libxxhash libisal liblz4)
else()
  set(varve_log_libraries ${varve_core_libraries} ${varve_arena_libraries})
  set(varve_log_modules ${varve_modules})
endif()
