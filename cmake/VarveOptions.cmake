# SPDX-License-Identifier: MIT OR Apache-2.0
# Compiler settings shared by every target of the project.
set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)  # there are none, and a scanned source is left out of its batch
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
# These choices belong to a parent project, if there is one.
if(PROJECT_IS_TOP_LEVEL)
  set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
  if(NOT CMAKE_BUILD_TYPE AND NOT CMAKE_CONFIGURATION_TYPES)
    set(CMAKE_BUILD_TYPE Release CACHE STRING "Build type" FORCE)
  endif()
  find_program(VARVE_CCACHE ccache)
endif()
if(SKBUILD)
  # A bundled shared libcrypto would interpose on the one that the system's libcurl loads.
  find_library(VARVE_STATIC_CRYPTO libcrypto.a)
  if(VARVE_STATIC_CRYPTO)
    set(OPENSSL_USE_STATIC_LIBS ON)
  endif()
endif()

if(VARVE_CCACHE AND NOT CMAKE_CXX_COMPILER_LAUNCHER)
  # The sloppiness lets ccache work beside precompiled headers. Without -Werror, the locale and the
  # name of the build directory in the key, builds with the same flags share their objects.
  set(varve_cache_settings CCACHE_SLOPPINESS=pch_defines,time_macros,locale
      CCACHE_IGNOREOPTIONS=-Werror "CCACHE_BASEDIR=${CMAKE_BINARY_DIR}")
  if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    # Spares a first build the extra run of the preprocessor.
    list(APPEND varve_cache_settings CCACHE_DEPEND=1)
    # ccache does not recognise a script named c++, and then shares no precompiled header.
    list(APPEND varve_cache_settings CCACHE_COMPILERTYPE=gcc)
  endif()
  # Both compilers are faster with their heap in huge pages.
  set(CMAKE_CXX_COMPILER_LAUNCHER "${CMAKE_COMMAND}" -E env GLIBC_TUNABLES=glibc.malloc.hugetlb=1
      ${varve_cache_settings} "${VARVE_CCACHE}")
  set(CMAKE_C_COMPILER_LAUNCHER "${VARVE_CCACHE}")
endif()

add_library(varve_settings INTERFACE)
target_compile_features(varve_settings INTERFACE cxx_std_23)
target_compile_options(varve_settings INTERFACE
  -Wall -Wextra -Wpedantic -Wshadow -Wconversion -Wno-sign-conversion -Wnon-virtual-dtor
  -Woverloaded-virtual -Wimplicit-fallthrough
  # Paths of the build machine stay out of binaries, so that builds are reproducible.
  "-ffile-prefix-map=${PROJECT_SOURCE_DIR}/=")
# The parsers of simdjson have another layout where its development checks are on, and it takes them
# to be on in files that are not optimised: all files must agree.
target_compile_definitions(varve_settings INTERFACE SIMDJSON_DEVELOPMENT_CHECKS=0)
target_compile_options(varve_settings INTERFACE
  "$<$<CXX_COMPILER_ID:Clang>:-Wthread-safety;-Werror=thread-safety>")
if(VARVE_WERROR)
  target_compile_options(varve_settings INTERFACE -Werror)
endif()
if(NOT PROJECT_IS_TOP_LEVEL OR CMAKE_CXX_FLAGS MATCHES "-fno-(exceptions|rtti)")
  # Varve's sources need both, although its headers need neither.
  target_compile_options(varve_settings INTERFACE "$<$<COMPILE_LANGUAGE:CXX>:-fexceptions;-frtti>")
endif()
if(NOT PROJECT_IS_TOP_LEVEL AND NOT VARVE_WERROR)
  # The parent's warnings and libraries are not those that Varve is tested with.
  target_compile_options(varve_settings INTERFACE -Wno-error)
endif()
# Lets a program's linker drop what it does not call. The builds for debugging link sooner without.
if(NOT VARVE_SANITIZE AND NOT CMAKE_CXX_FLAGS MATCHES "-O0")
  set(varve_section_options -ffunction-sections -fdata-sections)
endif()
if(VARVE_SANITIZE)
  target_compile_options(varve_settings INTERFACE
    -fsanitize=${VARVE_SANITIZE} -fno-omit-frame-pointer -fno-sanitize-recover=all)
  target_link_options(varve_settings INTERFACE -fsanitize=${VARVE_SANITIZE})
endif()
# For the program, the Python module and the extensions, so that they run where GCC 16 is absent. A
# module exports nothing of its copy, because its host may have loaded another C++ runtime.
add_library(varve_own_runtime INTERFACE)
if(NOT VARVE_SANITIZE)  # a sanitizer must export its malloc, and intercepts the shared runtime
  target_link_options(varve_own_runtime INTERFACE -static-libstdc++ -static-libgcc
                      LINKER:--exclude-libs,ALL)
endif()
# The linker keeps the first copy of each template. With these options, that is the library's optimised
# copy and not one from an unoptimised program.
set(varve_library_first "LINKER:--whole-archive,$<TARGET_FILE:varve>,--no-whole-archive")
# Under the sanitizers, optimising doubles the time to compile. It pays only for the library.
function(varve_unoptimised_when_sanitized target)
  if(VARVE_SANITIZE AND VARVE_BUILD_TESTS)
    target_compile_options(${target} PRIVATE -O0)
    target_link_options(${target} PRIVATE "${varve_library_first}")
  endif()
endfunction()
if(VARVE_BUILD_FUZZ AND VARVE_FUZZ_GUIDED)
  # Coverage feedback, which libFuzzer steers by; not in test programs, which it never runs.
  target_compile_options(varve_settings INTERFACE
    $<$<NOT:$<BOOL:$<TARGET_PROPERTY:VARVE_TEST_PROGRAM>>>:-fsanitize=fuzzer-no-link>)
endif()
