# SPDX-License-Identifier: MIT OR Apache-2.0
# Builds the source PROGRAM with one FORMAT of Varve, which is installed or else fetched from SOURCE.
cmake_minimum_required(VERSION 4.4)
if(PROGRAM MATCHES "\\.c$")
  project(small C)
  set(component c)
else()
  project(small CXX)
  set(component ${FORMAT})
endif()

if(SOURCE)
  include(FetchContent)
  set(VARVE_COMPONENTS ${FORMAT})
  FetchContent_Declare(varve SOURCE_DIR "${SOURCE}")
  FetchContent_MakeAvailable(varve)
else()
  find_package(varve REQUIRED COMPONENTS ${FORMAT})
endif()

add_executable(program "${PROGRAM}")
target_link_libraries(program PRIVATE varve::${component})
# Stripped, and with every library that the component names, as some toolchains do by default.
target_link_options(program PRIVATE -s LINKER:--no-as-needed)
