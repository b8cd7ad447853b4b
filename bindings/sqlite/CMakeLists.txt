# SPDX-License-Identifier: MIT OR Apache-2.0
# The tables are compiled again here: see README.md.
set(varve_query "${PROJECT_SOURCE_DIR}/src/query")
add_library(varve_sqlite MODULE
  extension.cpp "${varve_query}/constraint.cpp" "${varve_query}/sqlite_module.cpp"
  "${varve_query}/table_cursor.cpp" "${varve_query}/time_comparison.cpp"
  "${varve_query}/table_copy.cpp" "${varve_query}/time_units.cpp"
  "${varve_query}/bytecode.cpp" "${varve_query}/sqlite_functions.cpp")
set_target_properties(varve_sqlite PROPERTIES PREFIX "" CXX_VISIBILITY_PRESET hidden
                                              VISIBILITY_INLINES_HIDDEN ON)
target_compile_definitions(varve_sqlite PRIVATE VARVE_SQLITE_EXTENSION)
target_include_directories(varve_sqlite PRIVATE "${PROJECT_SOURCE_DIR}/src")
target_link_libraries(varve_sqlite PRIVATE varve varve_settings)
target_link_options(varve_sqlite PRIVATE "LINKER:--exclude-libs,ALL")
varve_batch(varve_sqlite)
if(VARVE_INSTALL)
  install(TARGETS varve_sqlite
          LIBRARY DESTINATION "${CMAKE_INSTALL_LIBDIR}/varve" COMPONENT Runtime)
endif()
