# SPDX-License-Identifier: MIT OR Apache-2.0
# The tables are compiled again here: see README.md.
file(GLOB table_sources CONFIGURE_DEPENDS "${PROJECT_SOURCE_DIR}/src/query/module/*.cpp")
add_library(varve_sqlite MODULE extension.cpp ${table_sources})
set_target_properties(varve_sqlite PROPERTIES PREFIX "" CXX_VISIBILITY_PRESET hidden
                                              VISIBILITY_INLINES_HIDDEN ON)
target_compile_definitions(varve_sqlite PRIVATE VARVE_SQLITE_EXTENSION)
target_include_directories(varve_sqlite PRIVATE "${PROJECT_SOURCE_DIR}/src")
varve_library_of_products(library ${varve_chosen_products})
target_link_libraries(varve_sqlite PRIVATE ${library} varve_settings varve_own_runtime)
varve_batch(varve_sqlite)
if(VARVE_INSTALL)
  install(TARGETS varve_sqlite
          LIBRARY DESTINATION "${CMAKE_INSTALL_LIBDIR}/varve" COMPONENT Runtime)
endif()
