# SPDX-License-Identifier: MIT OR Apache-2.0
# Refuses a compiler or a C++ library that is too old, before anything fails less clearly. Sets
# varve_library_of_gcc to the option that gives clang the C++ library of g++.
include(CheckCXXSourceCompiles)

# Cross compilers lag behind the native ones.
if(CMAKE_CROSSCOMPILING)
  return()
endif()

set(varve_oldest_GNU 16)
set(varve_oldest_Clang 22)
set(varve_oldest "${varve_oldest_${CMAKE_CXX_COMPILER_ID}}")
if(NOT varve_oldest OR CMAKE_CXX_COMPILER_VERSION VERSION_LESS varve_oldest)
  message(FATAL_ERROR "Varve needs GCC 16 or clang 22, but ${CMAKE_CXX_COMPILER} is "
                      "${CMAKE_CXX_COMPILER_ID} ${CMAKE_CXX_COMPILER_VERSION}. Name a newer compiler "
                      "in CXX, and configure again with --fresh.")
endif()

if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  set(varve_gcc "${CMAKE_CXX_COMPILER}")
else()
  find_program(varve_gcc g++ NO_CACHE)
endif()
if(varve_gcc)
  execute_process(COMMAND "${varve_gcc}" -print-libgcc-file-name OUTPUT_VARIABLE varve_libgcc
                  OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
  cmake_path(GET varve_libgcc PARENT_PATH varve_gcc_directory)
  set(varve_library_of_gcc "--gcc-install-dir=${varve_gcc_directory}")
endif()
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  return()
endif()

# By itself, clang takes the library of the distribution's GCC, and not that of the g++ in PATH. A
# parent project makes this choice, because its own code must use the same library.
if(PROJECT_IS_TOP_LEVEL AND NOT CMAKE_CXX_FLAGS MATCHES "--gcc-|-stdlib=")
  string(APPEND CMAKE_CXX_FLAGS " ${varve_library_of_gcc}")
endif()
check_cxx_source_compiles([[
  #include <version>
  #if defined(_GLIBCXX_RELEASE) && _GLIBCXX_RELEASE < 16
  #error
  #endif
  int main() {}]] VARVE_CXX_LIBRARY_IS_RECENT)
if(NOT VARVE_CXX_LIBRARY_IS_RECENT)
  unset(VARVE_CXX_LIBRARY_IS_RECENT CACHE)
  message(FATAL_ERROR "Varve needs the C++ library of GCC 16, but clang takes an older one. Add "
                      "--gcc-install-dir=DIRECTORY to CMAKE_CXX_FLAGS, with the directory of the "
                      "file that GCC 16 names for `g++ -print-libgcc-file-name`.")
endif()
