# SPDX-License-Identifier: MIT OR Apache-2.0
# The components and their libraries, for the build and for the installed package.
#
# There is one archive, libvarve.a. A linker takes from it only the objects that a program needs, so
# a format's target is that archive with only the format's libraries. No object may therefore mix
# the code of two components (src/CMakeLists.txt).

# Sets varve_parts from the components that a project asks for: "core" and the formats among them.
# If it names no format, or "varve", these are all formats and the "rest", which is built on them.
# The component "log" is a part of arena. Sets varve_unknown to the names that are not components.
macro(varve_choose_parts)
  set(varve_formats arena kladde tay jss)
  set(varve_unknown ${ARGN})
  list(REMOVE_ITEM varve_unknown ${varve_formats} log c varve)
  set(varve_parts ${ARGN})
  list(TRANSFORM varve_parts REPLACE "^log$" arena)
  list(REMOVE_ITEM varve_parts ${varve_unknown} c)
  if(NOT varve_parts OR "varve" IN_LIST varve_parts)
    set(varve_parts ${varve_formats} rest)
  endif()
  list(PREPEND varve_parts core)
  list(REMOVE_DUPLICATES varve_parts)
endmacro()

macro(varve_find_module part name module)
  if("${part}" IN_LIST varve_parts)
    pkg_check_modules(VARVE_${name} REQUIRED IMPORTED_TARGET ${module})
    list(APPEND varve_${part}_libraries PkgConfig::VARVE_${name})
    list(APPEND varve_modules ${module})
  endif()
endmacro()

# Defines varve::dependency_NAME for a library that has a CMake package, and whose usual target a
# project may define for a copy of its own. Varve's build compiles with that target, whoever defined
# it. The installed package must link the same library, so it ignores the target and looks for the
# file varve_NAME_file, which VarveInstall.cmake has recorded.
macro(varve_find_dependency name target find package)
  if(NOT TARGET varve::dependency_${name})
    add_library(varve::dependency_${name} INTERFACE IMPORTED)
  endif()
  if(varve_${name}_file)
    get_filename_component(varve_directory "${varve_${name}_file}" DIRECTORY)
    get_filename_component(varve_file "${varve_${name}_file}" NAME)
    find_library(VARVE_${name}_LIBRARY "${varve_file}" PATHS "${varve_directory}" NO_DEFAULT_PATH)
    find_library(VARVE_${name}_LIBRARY "${varve_file}")
    if(NOT VARVE_${name}_LIBRARY)
      set(varve_FOUND FALSE)
      set(varve_NOT_FOUND_MESSAGE
          "Varve was compiled with ${varve_file}; install it, or name it in VARVE_${name}_LIBRARY.")
      return()
    endif()
    set(varve_link "${VARVE_${name}_LIBRARY}")
  else()
    if(NOT TARGET ${target})
      cmake_language(CALL ${find} ${package} ${ARGN})
    endif()
    set(varve_link ${target})
  endif()
  set_property(TARGET varve::dependency_${name} PROPERTY INTERFACE_LINK_LIBRARIES "${varve_link}")
endmacro()

# Finds the libraries of varve_parts, calling `find` for CMake packages. Sets varve_PART_libraries,
# their sum varve_libraries, and varve_modules, their names for pkg-config.
macro(varve_find_libraries find)
  cmake_language(CALL ${find} Threads ${ARGN})
  varve_find_dependency(CRYPTO OpenSSL::Crypto ${find} OpenSSL ${ARGN} COMPONENTS Crypto)
  varve_find_dependency(SIMDJSON simdjson::simdjson ${find} simdjson ${ARGN})
  varve_find_dependency(FMT fmt::fmt ${find} fmt ${ARGN})
  cmake_language(CALL ${find} PkgConfig ${ARGN})
  foreach(varve_part IN LISTS varve_parts)
    set(varve_${varve_part}_libraries "")
  endforeach()
  set(varve_core_libraries Threads::Threads ${CMAKE_DL_LIBS}
      varve::dependency_CRYPTO varve::dependency_SIMDJSON varve::dependency_FMT)
  set(varve_modules libcrypto simdjson fmt)
  varve_find_module(core XXHASH libxxhash)
  varve_find_module(core ISAL libisal)
  varve_find_module(arena LZ4 liblz4)
  varve_find_module(arena ARGON2 libargon2)
  varve_find_module(arena ZSTD libzstd)  # through base::TextDecoder, for passphrase files
  varve_find_module(jss ZSTD libzstd)
  varve_find_module(rest SQLITE sqlite3)
  varve_find_module(rest UTF8PROC libutf8proc)
  if("rest" IN_LIST varve_parts)
    # Its pkg-config file passes on a macro that is meant for building the library itself.
    set_property(TARGET PkgConfig::VARVE_UTF8PROC PROPERTY INTERFACE_COMPILE_OPTIONS "")
  endif()
  if("tay" IN_LIST varve_parts)
    # It has neither a CMake nor a pkg-config file in Debian.
    find_library(VARVE_CCTZ cctz HINTS ${varve_cctz_hint} REQUIRED)
    set(varve_tay_libraries "${VARVE_CCTZ}")
  endif()
  set(varve_libraries "")
  foreach(varve_part IN LISTS varve_parts)
    list(APPEND varve_libraries ${varve_${varve_part}_libraries})
  endforeach()
  list(REMOVE_DUPLICATES varve_libraries)
  list(REMOVE_DUPLICATES varve_modules)
endmacro()
