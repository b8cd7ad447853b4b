# SPDX-License-Identifier: MIT OR Apache-2.0
# One library. The objects are compiled once and serve the static and the shared form.
set(c_api "${PROJECT_SOURCE_DIR}/bindings/c")
set(core_folders base io model engine)
foreach(format ${varve_formats})
  set(${format}_folders ${format})
endforeach()
set(rest_folders store query encoders exports remote "${c_api}")
# Files that belong to another part than their folder. They stay out of that folder's batches.
set(core_files "${c_api}/handles.cpp")
set(arena_files base/lz4/lz4.cpp base/zstd/text_decoder.cpp "${c_api}/log.cpp")
set(kladde_files "")
set(tay_files "${c_api}/jobs.cpp")
set(jss_files base/zstd/zstd.cpp base/zstd/text_decoder.cpp io/text/text_file.cpp)
# The client of remote stores needs HTTP's message types and nothing else of the server.
set(rest_files http/http.cpp)
file(GLOB separate_files ${core_files} ${arena_files} ${tay_files} ${jss_files})
set_source_files_properties(${separate_files} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)

set(varve_sources "")
foreach(part ${varve_parts})
  list(TRANSFORM ${part}_folders APPEND "/*.cpp" OUTPUT_VARIABLE patterns)
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${patterns})
  list(REMOVE_ITEM sources ${separate_files})
  list(APPEND varve_sources ${sources} ${${part}_files})
endforeach()
list(REMOVE_DUPLICATES varve_sources)

# Backups, repairs and descriptions leave the work on each record to the readers and writers, so
# they are optimised lightly.
set(cold_commands "[a-z_]*salvage|backup|convert|explain|fill|info|inspect|plan|recover|repair|restore")
set(cold_pattern "/src/[a-z]+/((backup|fill|repair|replace)/|commands/(${cold_commands}))[^/]*$")
# So is what a document does only rarely, such as matching its types when it opens.
string(JOIN "|" cold_pattern "${cold_pattern}"
  "/kladde/document/(alternative_names|descriptors|evolution|migration|namesakes|type_|versions)"
  "/kladde/(document/heap_file|document/heap_open|write/(compact|store_limits|store_open))"
  "/kladde/payload/(fingerprint|span_schema|span_types|type_rules|type_table)"
  "/kladde/read/(journal_repair|journal_tail|lost_header|slot_mending|span_revision)")
set(cold_sources ${varve_sources})
list(FILTER cold_sources INCLUDE REGEX "${cold_pattern}")
# Operations on directories and permissions spend their time in the kernel. Every program links
# them, so they are optimised for size.
foreach(name access clone_file create_or_undo fallbacks give_access lock_table permissions posix
             publish sync_ancestors take_after warn)
  list(APPEND cold_sources "${CMAKE_CURRENT_SOURCE_DIR}/io/${name}.cpp")
endforeach()
list(REMOVE_ITEM varve_sources ${cold_sources})

function(varve_object_library target)
  add_library(${target} OBJECT ${ARGN})
  target_link_libraries(${target} PUBLIC varve_settings ${varve_libraries})
  target_include_directories(${target} PUBLIC
    "$<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include>"
    "$<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/src>")
  target_include_directories(${target} SYSTEM PRIVATE ${varve_private_includes})
  varve_precompile(${target} <fmt/format.h> <simdjson.h>)
  varve_batch(${target})
  # Otherwise g++ inlines no function that a shared library could export.
  target_compile_options(${target} PRIVATE $<$<CXX_COMPILER_ID:GNU>:-fno-semantic-interposition>)
  target_compile_options(${target} PRIVATE ${varve_section_options})
endfunction()

varve_object_library(varve_objects ${varve_sources})
varve_object_library(varve_cold_objects ${cold_sources})
target_compile_options(varve_cold_objects PRIVATE "${varve_lightly_optimised}")
varve_batch_option(varve_cold_objects "$<$<CONFIG:Release>:-Os>" io)
varve_unoptimised_when_sanitized(varve_cold_objects)
# In this order, because the linker keeps the first copy of each template.
set(all_objects $<TARGET_OBJECTS:varve_objects> $<TARGET_OBJECTS:varve_cold_objects>)
# Alone, so that their neighbours do not need CCTZ, SQLite and utf8proc.
set_source_files_properties(tay/state/recurrence.cpp store/version/version_details.cpp query/text_search.cpp
                            PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
# At -O2 these take up to 13 % more instructions per record; jss takes under 1 % more.
varve_batch_option(varve_objects "$<$<CONFIG:Release>:-O3>" base model arena kladde tay)
# It sets up a library's header by a macro, before anybody else may have read it.
set_source_files_properties(encoders/arrow/arrow_codes.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
# The extension for SQLite has its own objects of some of these, and takes only the others.
set_source_files_properties(query/module/constraint.cpp query/module/sqlite_module.cpp query/module/table_cursor.cpp
                            query/module/time_comparison.cpp
                            query/module/table_copy.cpp query/module/time_units.cpp query/module/bytecode.cpp
                            query/module/sqlite_functions.cpp PROPERTIES UNITY_GROUP query_module)
set_source_files_properties(query/session/sql.cpp query/session/sql_connection.cpp query/session/sql_advice.cpp
                            query/session/sqlite_scratch.cpp query/session/duckdb_session.cpp query/session/duckdb_sql.cpp
                            query/session/name_binding.cpp query/session/typed_numbers.cpp query/session/duckdb_scans.cpp
                            query/session/duckdb_joins.cpp query/session/duckdb_files.cpp query/session/temporary_views.cpp
                            PROPERTIES UNITY_GROUP query_program)
set_source_files_properties(model/version.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON
                            COMPILE_DEFINITIONS VARVE_VERSION="${PROJECT_VERSION}")

set(public_includes "$<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include>"
                    "$<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>")
function(varve_form target)
  target_include_directories(${target} PUBLIC ${public_includes})
  target_compile_features(${target} PUBLIC cxx_std_23)
  target_link_libraries(${target} PUBLIC ${varve_libraries} PRIVATE $<BUILD_INTERFACE:varve_settings>)
endfunction()

add_library(varve STATIC ${all_objects})
varve_form(varve)
add_library(varve::varve ALIAS varve)

# Defines varve::NAME as the archive with the given libraries, but not those of varve::varve.
function(varve_component name)
  add_library(varve_${name} INTERFACE)
  add_library(varve::${name} ALIAS varve_${name})
  set_target_properties(varve_${name} PROPERTIES EXPORT_NAME ${name})
  add_dependencies(varve_${name} varve)
  target_include_directories(varve_${name} INTERFACE ${public_includes})
  target_link_libraries(varve_${name} INTERFACE $<TARGET_FILE:varve::varve> ${ARGN}
                        $<BUILD_INTERFACE:$<LINK_ONLY:varve_settings>>)
  target_link_options(varve_${name} INTERFACE LINKER:--gc-sections)
endfunction()

foreach(format ${varve_formats})
  if(format IN_LIST varve_parts)
    varve_component(${format} ${varve_core_libraries} ${varve_${format}_libraries})
    target_compile_features(varve_${format} INTERFACE cxx_std_23)
  endif()
endforeach()
set(no_exports "LINKER:--exclude-libs=$<TARGET_FILE_NAME:varve::varve>")
if("arena" IN_LIST varve_parts)
  varve_component(log ${varve_log_libraries})
  target_compile_features(varve_log INTERFACE cxx_std_23)
  # In a shared library, exported functions would keep the code that needs the other libraries.
  target_link_options(varve_log INTERFACE "${no_exports}")
endif()

# For a plugin, in addition to one of the other targets.
add_library(varve_hidden INTERFACE)
add_library(varve::hidden ALIAS varve_hidden)
set_target_properties(varve_hidden PROPERTIES EXPORT_NAME hidden)
target_link_options(varve_hidden INTERFACE "${no_exports}"
  "$<BUILD_INTERFACE:LINKER:--version-script=${PROJECT_SOURCE_DIR}/cmake/varve-hidden.map>")

# For varve.h: imposes no C++ standard, and names the C++ runtime, which a C linker would omit.
# The installed package adds the libraries itself (cmake/varve-config.cmake.in).
set(varve_cxx_runtime ${CMAKE_CXX_IMPLICIT_LINK_LIBRARIES})
list(REMOVE_ITEM varve_cxx_runtime ${CMAKE_C_IMPLICIT_LINK_LIBRARIES})
list(TRANSFORM varve_libraries REPLACE ".+" "$<BUILD_INTERFACE:$<LINK_ONLY:\\0>>"
     OUTPUT_VARIABLE c_libraries)
varve_component(c ${c_libraries} ${varve_cxx_runtime})
if(VARVE_BUILD_SHARED)
  add_library(varve_shared SHARED ${all_objects})
  varve_form(varve_shared)
  set_target_properties(varve_shared PROPERTIES OUTPUT_NAME varve
    VERSION ${PROJECT_VERSION} SOVERSION ${PROJECT_VERSION_MAJOR}.${PROJECT_VERSION_MINOR})
  add_library(varve::varve_shared ALIAS varve_shared)
endif()

# The server, and the clients that keep local copies, belong to the program, not to the library.
if(VARVE_BUILD_TOOL)
  file(GLOB_RECURSE remote_sources CONFIGURE_DEPENDS mirror/*.cpp record/*.cpp feed/*.cpp)
  add_library(varve_remote STATIC ${remote_sources})
  target_include_directories(varve_remote PUBLIC "${PROJECT_SOURCE_DIR}/src")
  target_link_libraries(varve_remote PUBLIC varve PRIVATE varve_settings wslay)
  varve_precompile(varve_remote)
  varve_batch(varve_remote)
  varve_batch_option(varve_remote "${varve_lightly_optimised}" feed)
  varve_unoptimised_when_sanitized(varve_remote)

  file(GLOB serve_sources CONFIGURE_DEPENDS http/*.cpp serve/*.cpp explorer/*.cpp gateway/*.cpp)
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
  varve_batch_option(varve_serve "${varve_lightly_optimised}" explorer gateway)
  varve_unoptimised_when_sanitized(varve_serve)
endif()
