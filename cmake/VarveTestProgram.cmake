# SPDX-License-Identifier: MIT OR Apache-2.0
# How the test programs are compiled. Only what they test needs to be fast, so they are unoptimised.

# clang compiles the tests in a third of the time of g++. The library, the program and the bindings
# are still those of the build's compiler. CMake knows one compiler, so ccache substitutes the other.
option(VARVE_TESTS_BY_CLANG "Compile the tests with clang, if it and ccache are installed" OFF)
if(VARVE_TESTS_BY_CLANG AND varve_cache_settings AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  find_program(VARVE_TEST_COMPILER clang++-22)
else()
  set(VARVE_TEST_COMPILER OFF)
endif()

function(varve_test_executable target)
  add_executable(${target} ${ARGN})
  target_link_libraries(${target} PRIVATE test_settings)
  set_target_properties(${target} PROPERTIES VARVE_TEST_PROGRAM ON)
  target_compile_options(${target} PRIVATE -O0)
endfunction()

function(varve_compile_by_clang target)
  set(launcher ${CMAKE_CXX_COMPILER_LAUNCHER})
  list(REMOVE_ITEM launcher CCACHE_COMPILERTYPE=gcc)
  list(INSERT launcher -2 "CCACHE_COMPILER=${VARVE_TEST_COMPILER}")
  set_target_properties(${target} PROPERTIES CXX_COMPILER_LAUNCHER "${launcher}")
  target_compile_options(${target} PRIVATE -Wno-unknown-warning-option -Wno-deprecated-declarations
                         -fpch-instantiate-templates "SHELL:-Xclang -fno-pch-timestamp"
                         "${varve_library_of_gcc}")
endfunction()

# A program, since the headers must be compiled as those of programs are (-fPIE).
file(CONFIGURE OUTPUT "${CMAKE_CURRENT_BINARY_DIR}/precompiled.cpp" CONTENT "int main() {}\n")
varve_test_executable(test_precompiled "${CMAKE_CURRENT_BINARY_DIR}/precompiled.cpp")
target_precompile_headers(test_precompiled PRIVATE ${varve_standard_headers} <fstream> <random>
  <simdjson.h> <gmock/gmock.h> <gtest/gtest.h>)
if(VARVE_TEST_COMPILER)
  varve_compile_by_clang(test_precompiled)
  # clang would take the outdated precompiled header for the first `-include`, and warns of a second.
  target_compile_options(test_precompiled PRIVATE "SHELL:-include stddef.h" -w)
endif()

function(varve_test_program target)
  varve_test_executable(${target} ${ARGN})
  add_dependencies(${target} stand_ins)
  if(VARVE_TEST_COMPILER)
    # Typed documents are templates in the public headers, which users compile with g++.
    if(target STREQUAL "test_kladde")
      return()
    endif()
    varve_compile_by_clang(${target})
  endif()
  target_precompile_headers(${target} REUSE_FROM test_precompiled)
endfunction()
