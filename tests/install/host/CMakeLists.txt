# SPDX-License-Identifier: MIT OR Apache-2.0
# A project without exceptions and RTTI. It links Varve into a program and into a plugin. Varve is
# installed, or else a subproject from SOURCE.
cmake_minimum_required(VERSION 4.4)
project(host CXX)
add_compile_options(-fno-exceptions -fno-rtti -Wall -Wextra -Wshadow -Werror)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)

if(SOURCE)
  set(VARVE_COMPONENTS log)
  add_subdirectory("${SOURCE}" varve)
else()
  find_package(varve REQUIRED COMPONENTS log)
endif()

add_executable(program main.cpp outbox.cpp)
target_link_libraries(program PRIVATE varve::log)

add_library(plugin SHARED outbox.cpp)
target_link_libraries(plugin PRIVATE varve::arena varve::hidden)
add_executable(through_plugin main.cpp)
target_link_libraries(through_plugin PRIVATE plugin)

# Every public function of varve::Log and varve::Consumer must link in a shared library too.
add_library(small_plugin SHARED outbox.cpp)
target_link_libraries(small_plugin PRIVATE varve::log)
target_link_options(small_plugin PRIVATE LINKER:--no-undefined)
