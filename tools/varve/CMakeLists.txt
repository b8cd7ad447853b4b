# SPDX-License-Identifier: MIT OR Apache-2.0
# Everything but main() is one object library, so that tests can call the program in-process. It is
# no static library: verbs register themselves, and a linker would drop objects nobody names.
file(GLOB_RECURSE cli_sources CONFIGURE_DEPENDS cli/*.cpp terminal/*.cpp verbs/*.cpp)
add_library(varve_cli OBJECT ${cli_sources})
target_include_directories(varve_cli PUBLIC
  "${PROJECT_SOURCE_DIR}/src" "${CMAKE_CURRENT_SOURCE_DIR}")
target_link_libraries(varve_cli PUBLIC varve_serve varve varve_settings CLI11::CLI11)
target_compile_options(varve_cli PRIVATE "${varve_lightly_optimised}")
varve_precompile(varve_cli)
varve_batch(varve_cli LARGE)
varve_unoptimised_when_sanitized(varve_cli)

add_executable(varve_tool main.cpp)
set_target_properties(varve_tool PROPERTIES OUTPUT_NAME varve)
target_link_libraries(varve_tool PRIVATE varve_cli)
target_link_options(varve_tool PRIVATE "${varve_library_first}")
