# SPDX-License-Identifier: MIT OR Apache-2.0
# The modules. Each folder of the product declares its own in modules.cmake, and each module becomes
# the object library varve.NAME. tests/lint/check_tree.py reads the same declarations.
#
# A module's flags depend only on its declaration, never on the products that were chosen. Its objects
# are thus the same in every product, and a second product finds them in the compiler cache.

# From the fastest code to the fastest compilation. A linker keeps the first copy of each template, so
# objects are always given to it in this order.
#   HOTTEST  decodes or encodes each record, and takes up to 13 % more instructions at -O2
#   HOT      works on each record; it has the optimisation of the build type
#   WARM     sees each record, but leaves most of the work to hot code, a library or the kernel
#   COLD     runs once per command, file or request
set(varve_heats HOTTEST HOT WARM COLD)
set(varve_HOTTEST_option "$<$<CONFIG:Release>:-O3>")
set(varve_WARM_option "$<$<CONFIG:Release>:-O1>")
set(varve_COLD_option "$<$<CONFIG:Release>:-Og>")

# varve_module(NAME HEAT FOLDERS ... [USES ...] [MAY_USE ...] [LIBRARIES ...] [ALONE ...])
#   FOLDERS    its folders, without their sub-folders; those that call each other share a module
#   USES       the modules that it includes or calls; whoever links it gets those too
#   MAY_USE    modules whose headers it includes, but which a product need not have
#   LIBRARIES  its own libraries, by their names in VarveLibraries.cmake
#   ALONE      sources that cannot be compiled in a batch
macro(varve_module name)
  cmake_parse_arguments(varve_${name} "${varve_heats}" "" "FOLDERS;USES;MAY_USE;LIBRARIES;ALONE" ${ARGN})
  set(varve_${name}_heat ${ARGV1})
  set(varve_${name}_root "${varve_declaring_folder}")
  list(APPEND varve_modules ${name})
endmacro()

set(varve_modules "")
file(GLOB varve_declarations CONFIGURE_DEPENDS
     src/*/modules.cmake tools/*/modules.cmake bindings/*/modules.cmake)
foreach(varve_declaration ${varve_declarations})
  cmake_path(GET varve_declaration PARENT_PATH varve_declaring_folder)
  include("${varve_declaration}")
endforeach()

# Sets `out` to the given modules and all that they use, from hot to cold.
function(varve_closure out)
  set(found "")
  set(waiting ${ARGN})
  while(waiting)
    list(POP_FRONT waiting name)
    if(NOT name IN_LIST varve_modules)
      message(FATAL_ERROR "No modules.cmake declares the module ${name}.")
    elseif(NOT name IN_LIST found)
      list(APPEND found ${name})
      list(APPEND waiting ${varve_${name}_USES})
    endif()
  endwhile()
  list(SORT found)
  set(ordered "")
  foreach(heat ${varve_heats})
    foreach(name ${found})
      if(varve_${name}_${heat})
        list(APPEND ordered ${name})
      endif()
    endforeach()
  endforeach()
  set(${out} ${ordered} PARENT_SCOPE)
endfunction()

# Sets `out` to the names of the libraries that the given modules need, with all that they use.
function(varve_libraries_of out)
  varve_closure(modules ${ARGN})
  set(names "")
  foreach(module ${modules})
    list(APPEND names ${varve_${module}_LIBRARIES})
  endforeach()
  list(REMOVE_DUPLICATES names)
  list(SORT names)
  set(${out} ${names} PARENT_SCOPE)
endfunction()

# Sets `out` to the targets of the libraries that a program links with the given modules.
function(varve_links_of out)
  varve_libraries_of(names ${ARGN})
  list(REMOVE_ITEM names ${varve_header_libraries})
  varve_library_targets(targets ${names})
  set(${out} ${targets} PARENT_SCOPE)
endfunction()

# Sets `out` to the objects of exactly the given modules.
function(varve_objects_of out)
  set(objects "")
  foreach(name ${ARGN})
    list(APPEND objects "$<$<TARGET_EXISTS:varve.${name}>:$<TARGET_OBJECTS:varve.${name}>>")
  endforeach()
  set(${out} ${objects} PARENT_SCOPE)
endfunction()

function(varve_object_library target heat)
  add_library(${target} OBJECT EXCLUDE_FROM_ALL ${ARGN})
  target_link_libraries(${target} PRIVATE varve_settings)
  target_include_directories(${target} PRIVATE "${PROJECT_SOURCE_DIR}/include" "${PROJECT_SOURCE_DIR}/src")
  # Otherwise g++ inlines no function that a shared library could export.
  target_compile_options(${target} PRIVATE $<$<CXX_COMPILER_ID:GNU>:-fno-semantic-interposition>)
  target_compile_options(${target} PRIVATE ${varve_section_options} ${varve_${heat}_option})
  if(heat STREQUAL "COLD")
    varve_unoptimised_when_sanitized(${target})
  endif()
endfunction()

# A precompiled header suits only one level of optimisation. Each is compiled when it is first needed.
function(varve_add_precompiled_headers)
  file(CONFIGURE OUTPUT "${CMAKE_CURRENT_BINARY_DIR}/precompiled.cpp" CONTENT "")
  varve_links_of(libraries base)
  foreach(heat ${varve_heats})
    varve_object_library(varve.precompiled.${heat} ${heat} "${CMAKE_CURRENT_BINARY_DIR}/precompiled.cpp")
    target_link_libraries(varve.precompiled.${heat} PRIVATE ${libraries})
    varve_precompile(varve.precompiled.${heat} <varve/store.hpp>)
  endforeach()
endfunction()

function(varve_add_module name)
  set(root "${varve_${name}_root}")
  list(TRANSFORM varve_${name}_FOLDERS REPLACE "^.+$" "${root}/\\0/*.cpp" OUTPUT_VARIABLE patterns)
  list(TRANSFORM patterns REPLACE "/\\./" "/")
  file(GLOB sources CONFIGURE_DEPENDS ${patterns})
  if(NOT sources)
    return()
  endif()
  set(heat ${varve_${name}_heat})
  if(VARVE_SANITIZE AND VARVE_BUILD_TESTS AND NOT name IN_LIST varve_whole_library)
    set(heat COLD)
  endif()
  varve_object_library(varve.${name} ${heat} ${sources})
  varve_libraries_of(libraries ${name})
  varve_library_targets(targets ${libraries})
  target_link_libraries(varve.${name} PRIVATE ${targets})
  if(root MATCHES "/bindings/[^/]+$")  # they name their headers from the root
    target_include_directories(varve.${name} PRIVATE "${PROJECT_SOURCE_DIR}")
  endif()
  foreach(source ${varve_${name}_ALONE})
    set_source_files_properties("${root}/${source}" PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON
                                SKIP_PRECOMPILE_HEADERS ON)
  endforeach()
  if("pybind11" IN_LIST libraries)  # it demands hidden symbols, which the header was not compiled for
    set_target_properties(varve.${name} PROPERTIES CXX_VISIBILITY_PRESET hidden)
  elseif(VARVE_PCH)
    target_precompile_headers(varve.${name} REUSE_FROM varve.precompiled.${heat})
  endif()
  varve_batch(varve.${name})
endfunction()

# Makes the targets of the chosen modules below a directory, and sets `out` to their names.
function(varve_add_modules out directory)
  set(added "")
  foreach(name ${varve_chosen_modules})
    cmake_path(IS_PREFIX directory "${varve_${name}_root}" is_below)
    if(is_below)
      varve_add_module(${name})
      list(APPEND added ${name})
    endif()
  endforeach()
  set(${out} ${added} PARENT_SCOPE)
endfunction()

# Makes a static library of exactly the given modules. All are named libvarve.a, each in a directory
# of its own, because a linker hides the symbols of an archive by its name (varve::hidden).
function(varve_archive target)
  varve_objects_of(objects ${ARGN})
  add_library(${target} STATIC EXCLUDE_FROM_ALL ${objects})
  set_target_properties(${target} PROPERTIES OUTPUT_NAME varve LINKER_LANGUAGE CXX
                        ARCHIVE_OUTPUT_DIRECTORY "${CMAKE_CURRENT_BINARY_DIR}/${target}")
endfunction()
