# SPDX-License-Identifier: MIT OR Apache-2.0
# DuckDB takes the name of the extension and of its entry from the name of the file.
find_package(Python 3.15 REQUIRED COMPONENTS Interpreter)
add_library(varve_duckdb MODULE extension.cpp)
set_target_properties(varve_duckdb PROPERTIES
  PREFIX "" OUTPUT_NAME varve SUFFIX .duckdb_extension
  CXX_VISIBILITY_PRESET hidden VISIBILITY_INLINES_HIDDEN ON)
target_include_directories(varve_duckdb PRIVATE "${PROJECT_SOURCE_DIR}/src")
varve_library_of_products(library ${varve_chosen_products})
target_link_libraries(varve_duckdb PRIVATE ${library} varve_settings varve_own_runtime)
if(CMAKE_SYSTEM_PROCESSOR MATCHES "aarch64|arm64")
  set(platform linux_arm64)
else()
  set(platform linux_amd64)
endif()
add_custom_command(TARGET varve_duckdb POST_BUILD
  COMMAND "${Python_EXECUTABLE}" "${CMAKE_CURRENT_SOURCE_DIR}/add_footer.py"
          $<TARGET_FILE:varve_duckdb> ${platform} v${PROJECT_VERSION}
  VERBATIM)
if(VARVE_INSTALL)
  install(PROGRAMS $<TARGET_FILE:varve_duckdb>
          DESTINATION "${CMAKE_INSTALL_LIBDIR}/varve" COMPONENT Runtime)
endif()
