# SPDX-License-Identifier: MIT OR Apache-2.0
# The libraries. Each is a choice of modules (cmake/VarveModules.cmake), which are compiled once for
# all of them.
varve_add_precompiled_headers()
varve_add_modules(added "${CMAKE_CURRENT_SOURCE_DIR}")
varve_add_modules(added "${PROJECT_SOURCE_DIR}/bindings/c")
set_source_files_properties(model/version.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON
                            COMPILE_DEFINITIONS VARVE_VERSION="${PROJECT_VERSION}")
if(TARGET varve.explorer)
  file(GLOB page_files CONFIGURE_DEPENDS explorer/page/*.html explorer/page/*.css
       explorer/page/*.js explorer/page/*.svg)
  set(page_source "${CMAKE_CURRENT_BINARY_DIR}/explorer_page_files.cpp")
  add_custom_command(OUTPUT "${page_source}"
    COMMAND "${CMAKE_COMMAND}" "-DOUTPUT=${page_source}" "-DFILES=${page_files}"
            -P "${PROJECT_SOURCE_DIR}/cmake/EmbedPage.cmake"
    DEPENDS ${page_files} "${PROJECT_SOURCE_DIR}/cmake/EmbedPage.cmake" VERBATIM)
  target_sources(varve.explorer PRIVATE "${page_source}")
endif()

set(public_includes "$<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include>"
                    "$<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>")
varve_objects_of(library_objects ${varve_library_modules})
varve_links_of(library_links ${varve_library_modules})
function(varve_form target kind)
  add_library(${target} ${kind} ${library_objects})
  add_library(varve::${target} ALIAS ${target})
  target_include_directories(${target} PUBLIC ${public_includes})
  target_compile_features(${target} PUBLIC cxx_std_23)
  target_link_libraries(${target} PUBLIC ${library_links} PRIVATE $<BUILD_INTERFACE:varve_settings>)
endfunction()

varve_form(varve STATIC)
if(VARVE_BUILD_SHARED)
  varve_form(varve_shared SHARED)
  set_target_properties(varve_shared PROPERTIES OUTPUT_NAME varve
    VERSION ${PROJECT_VERSION} SOVERSION ${PROJECT_VERSION_MAJOR}.${PROJECT_VERSION_MINOR})
endif()

# Defines varve::NAME as an archive with the given libraries. Once installed, that is libvarve.a for
# every component, because a linker takes from it only the objects that a program needs.
function(varve_component name archive)
  add_library(varve_${name} INTERFACE)
  if(name MATCHES "^(c|log_c)$" AND "stdc++" IN_LIST CMAKE_CXX_IMPLICIT_LINK_LIBRARIES)
    # It comes first. Code before C++20 expects std::string's members from it, and would otherwise
    # get them from any object of the archive, with all that this object needs.
    target_link_libraries(varve_${name} INTERFACE -Wl,-lstdc++)
  endif()
  add_library(varve::${name} ALIAS varve_${name})
  set_target_properties(varve_${name} PROPERTIES EXPORT_NAME ${name})
  add_dependencies(varve_${name} ${archive})
  target_include_directories(varve_${name} INTERFACE ${public_includes})
  target_link_libraries(varve_${name} INTERFACE $<BUILD_INTERFACE:$<TARGET_FILE:${archive}>>
                        $<INSTALL_INTERFACE:$<TARGET_FILE:varve::varve>> ${ARGN}
                        $<BUILD_INTERFACE:$<LINK_ONLY:varve_settings>>)
  target_link_options(varve_${name} INTERFACE LINKER:--gc-sections)
endfunction()

set(no_exports "LINKER:--exclude-libs=$<TARGET_FILE_NAME:varve::varve>")
foreach(name ${varve_light_components} ${varve_formats})
  if(NOT name IN_LIST varve_components)
    continue()
  endif()
  varve_closure(modules ${varve_component_${name}})
  varve_archive(varve_${name}_archive ${modules})
  varve_links_of(links ${modules})
  varve_component(${name} varve_${name}_archive ${links})
  target_compile_features(varve_${name} INTERFACE cxx_std_23)
  # The rest of the format is then compiled only if something links or installs it.
  if(name IN_LIST varve_light_components AND name IN_LIST varve_asked AND NOT varve_is_whole
     AND NOT VARVE_INSTALL)
    set_target_properties(varve PROPERTIES EXCLUDE_FROM_ALL ON)
  endif()
  if(name IN_LIST varve_asked)
    set_target_properties(varve_${name}_archive PROPERTIES EXCLUDE_FROM_ALL OFF)
  endif()
endforeach()

# For documents without macros, in addition to one of the other targets. It needs GCC.
add_library(varve_reflection INTERFACE)
add_library(varve::reflection ALIAS varve_reflection)
set_target_properties(varve_reflection PROPERTIES EXPORT_NAME reflection)
target_compile_features(varve_reflection INTERFACE cxx_std_26)
target_compile_options(varve_reflection INTERFACE "$<$<COMPILE_LANGUAGE:CXX>:-freflection>")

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
list(TRANSFORM library_links REPLACE ".+" "$<BUILD_INTERFACE:$<LINK_ONLY:\\0>>" OUTPUT_VARIABLE c_links)
varve_component(c varve ${c_links} ${varve_cxx_runtime})
if(TARGET varve_log)  # the same for varve/log.h
  varve_links_of(links ${varve_component_log})
  list(TRANSFORM links REPLACE ".+" "$<LINK_ONLY:\\0>")
  varve_component(log_c varve_log_archive ${links} ${varve_cxx_runtime})
  target_link_options(varve_log INTERFACE "${no_exports}")
  target_link_options(varve_log_c INTERFACE "${no_exports}")
endif()

# What the extensions and the Python module link: the library, or else all that the given products
# have of it, with the stand-ins for the others. Sets `out` to the target.
function(varve_library_of_products out)
  list(LENGTH ARGN count)
  list(JOIN ARGN _ name)
  set(target varve_of_${name})
  if(count EQUAL 4)
    set(target varve)
  elseif(NOT TARGET ${target})
    varve_modules_of_products(modules ${ARGN})
    varve_leave_out(modules bindings ${varve_program_folders})
    varve_archive(${target} ${modules})
    varve_links_of(links ${modules})
    target_link_libraries(${target} PUBLIC ${links})
    target_include_directories(${target} PUBLIC "${PROJECT_SOURCE_DIR}/include")
  endif()
  set(${out} ${target} PARENT_SCOPE)
endfunction()

# For the tests and benchmarks: the services of the program, which are not part of the library.
if(VARVE_BUILD_TOOL AND varve_is_whole)
  varve_modules_of_products(modules ${varve_products})
  varve_leave_out(modules tools bindings)
  list(REMOVE_ITEM modules ${varve_library_modules})
  varve_objects_of(objects ${modules})
  varve_links_of(links ${modules})
  add_library(varve_serve STATIC EXCLUDE_FROM_ALL ${objects})
  target_include_directories(varve_serve PUBLIC "${PROJECT_SOURCE_DIR}/src")
  target_link_libraries(varve_serve PUBLIC varve PRIVATE varve_settings ${links})
endif()
