# SPDX-License-Identifier: MIT OR Apache-2.0
# A project with its own fmt, from the headers in FMT, and without exceptions and RTTI. It links
# Varve into a program and into a plugin. Varve is installed, or else a subproject from SOURCE.
cmake_minimum_required(VERSION 3.25)
project(host CXX)
add_compile_options(-fno-exceptions -fno-rtti -Wall -Wextra -Wshadow -Werror)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)

add_library(fmt STATIC own_fmt.cpp)
add_library(fmt::fmt ALIAS fmt)
target_include_directories(fmt PUBLIC "${FMT}")
target_compile_features(fmt PUBLIC cxx_std_17)

if(SOURCE)
  set(VARVE_COMPONENTS log)
  add_subdirectory("${SOURCE}" varve)
else()
  find_package(varve REQUIRED COMPONENTS log)
endif()

add_executable(program main.cpp outbox.cpp)
target_link_libraries(program PRIVATE varve::log fmt::fmt)

add_library(plugin SHARED outbox.cpp)
target_link_libraries(plugin PRIVATE varve::arena varve::hidden fmt::fmt)
add_executable(through_plugin main.cpp)
target_link_libraries(through_plugin PRIVATE plugin)

# Every public function of varve::Log and varve::Consumer must link in a shared library too.
add_library(small_plugin SHARED outbox.cpp)
target_link_libraries(small_plugin PRIVATE varve::log fmt::fmt)
target_link_options(small_plugin PRIVATE LINKER:--no-undefined)
