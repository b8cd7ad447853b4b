# SPDX-License-Identifier: MIT OR Apache-2.0
# One library. The objects are compiled once and serve the static and the shared form.
file(GLOB_RECURSE varve_sources CONFIGURE_DEPENDS
     base/*.cpp io/*.cpp model/*.cpp engine/*.cpp jss/*.cpp tay/*.cpp arena/*.cpp kladde/*.cpp
     store/*.cpp query/*.cpp encoders/*.cpp exports/*.cpp
     "${PROJECT_SOURCE_DIR}/bindings/c/*.cpp")
# The client of remote stores needs HTTP's message types and nothing else of the server.
file(GLOB client_sources CONFIGURE_DEPENDS remote/*.cpp http/http.cpp)
list(APPEND varve_sources ${client_sources})
if(VARVE_BASE_ONLY)
  file(GLOB varve_sources CONFIGURE_DEPENDS base/*.cpp io/*.cpp)
endif()

set(varve_libraries
    Threads::Threads ${CMAKE_DL_LIBS} OpenSSL::Crypto simdjson::simdjson fmt::fmt
    PkgConfig::VARVE_ZSTD PkgConfig::VARVE_LZ4 PkgConfig::VARVE_XXHASH PkgConfig::VARVE_ISAL
    PkgConfig::VARVE_ARGON2 "${VARVE_CCTZ}"
    PkgConfig::VARVE_SQLITE)

add_library(varve_objects OBJECT ${varve_sources})
target_link_libraries(varve_objects PUBLIC varve_settings ${varve_libraries})
target_include_directories(varve_objects PUBLIC
  "$<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include>"
  "$<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/src>")
target_include_directories(varve_objects SYSTEM PRIVATE "${VARVE_FLATBUFFERS}" ${CURL_INCLUDE_DIRS}
                           "${VARVE_CCTZ_INCLUDE}")
# The only user of CCTZ.
set_source_files_properties(tay/state/recurrence.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
varve_precompile(varve_objects <fmt/format.h> <simdjson.h>)
varve_batch(varve_objects)
# These set up a library's header by a macro, before anybody else may have read it.
set_source_files_properties(base/compression.cpp encoders/arrow/arrow_codes.cpp
                            PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
# The extension for SQLite has its own objects of some of these, and takes only the others.
set_source_files_properties(query/constraint.cpp query/sqlite_module.cpp query/table_cursor.cpp
                            query/time_comparison.cpp query/time_function.cpp
                            query/table_copy.cpp query/time_units.cpp
                            PROPERTIES UNITY_GROUP query_module)
set_source_files_properties(query/sql.cpp query/sql_connection.cpp
                            PROPERTIES UNITY_GROUP query_program)
set_source_files_properties(model/version.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON
                            COMPILE_DEFINITIONS VARVE_VERSION="${PROJECT_VERSION}")
# Otherwise g++ inlines no function that a shared library could export.
target_compile_options(varve_objects PRIVATE $<$<CXX_COMPILER_ID:GNU>:-fno-semantic-interposition>)

function(varve_form target)
  target_include_directories(${target} PUBLIC
    "$<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include>"
    "$<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>")
  target_compile_features(${target} PUBLIC cxx_std_23)
  target_link_libraries(${target} PUBLIC ${varve_libraries} PRIVATE $<BUILD_INTERFACE:varve_settings>)
endfunction()

add_library(varve STATIC $<TARGET_OBJECTS:varve_objects>)
varve_form(varve)
add_library(varve::varve ALIAS varve)
# For varve.h: imposes no C++ standard, and names the C++ runtime, which a C linker would omit.
add_library(varve_c INTERFACE)
set(varve_cxx_runtime ${CMAKE_CXX_IMPLICIT_LINK_LIBRARIES})
list(REMOVE_ITEM varve_cxx_runtime ${CMAKE_C_IMPLICIT_LINK_LIBRARIES})
target_include_directories(varve_c INTERFACE
  "$<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include>"
  "$<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>")
target_link_libraries(varve_c INTERFACE $<LINK_ONLY:varve::varve> ${varve_cxx_runtime})
set_target_properties(varve_c PROPERTIES EXPORT_NAME c)
add_library(varve::c ALIAS varve_c)
if(VARVE_BUILD_SHARED)
  add_library(varve_shared SHARED $<TARGET_OBJECTS:varve_objects>)
  varve_form(varve_shared)
  set_target_properties(varve_shared PROPERTIES OUTPUT_NAME varve
    VERSION ${PROJECT_VERSION} SOVERSION ${PROJECT_VERSION_MAJOR}.${PROJECT_VERSION_MINOR})
  add_library(varve::varve_shared ALIAS varve_shared)
endif()

# The server, and the clients that keep local copies, belong to the program, not to the library.
if(VARVE_BUILD_TOOL)
  file(GLOB remote_sources CONFIGURE_DEPENDS mirror/*.cpp record/*.cpp)
  add_library(varve_remote STATIC ${remote_sources})
  target_include_directories(varve_remote PUBLIC "${PROJECT_SOURCE_DIR}/src")
  target_link_libraries(varve_remote PUBLIC varve PRIVATE varve_settings wslay)
  varve_precompile(varve_remote)
  varve_batch(varve_remote)
  varve_unoptimised_when_sanitized(varve_remote)

  file(GLOB serve_sources CONFIGURE_DEPENDS http/*.cpp serve/*.cpp explorer/*.cpp)
  list(REMOVE_ITEM serve_sources "${CMAKE_CURRENT_SOURCE_DIR}/http/http.cpp")
  file(GLOB page_files CONFIGURE_DEPENDS explorer/page/*.html explorer/page/*.css
       explorer/page/*.js explorer/page/*.svg)
  set(page_source "${CMAKE_CURRENT_BINARY_DIR}/explorer_page_files.cpp")
  add_custom_command(OUTPUT "${page_source}"
    COMMAND "${CMAKE_COMMAND}" "-DOUTPUT=${page_source}" "-DFILES=${page_files}"
            -P "${PROJECT_SOURCE_DIR}/cmake/EmbedPage.cmake"
    DEPENDS ${page_files} "${PROJECT_SOURCE_DIR}/cmake/EmbedPage.cmake" VERBATIM)
  add_library(varve_serve STATIC ${serve_sources} "${page_source}")
  target_link_libraries(varve_serve PUBLIC varve_remote PRIVATE varve_settings wslay)
  varve_precompile(varve_serve)
  varve_batch(varve_serve)
  varve_unoptimised_when_sanitized(varve_serve)
endif()
