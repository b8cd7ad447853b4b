# SPDX-License-Identifier: MIT OR Apache-2.0
# Sources of one component, such as src/jss, are compiled several at a time. They read the same headers and instantiate the
# same templates, which is two thirds of what each costs alone. tests/lint/private_names.py keeps their
# private names apart; `scripts/tidy --deep` reads each file alone.
option(VARVE_UNITY "Compile the sources of a component several at a time" ON)

# Larger batches save a fifth of a full build, but cost memory and time after a change to one file.
set(VARVE_BATCH_FILES 42 CACHE STRING "The most sources of the library that are compiled together")
set(VARVE_LARGE_BATCH_FACTOR 3 CACHE STRING "How many times as many for the tests")

# Puts the sources of a target into batches of even size, component by component. LARGE multiplies
# their size, for code that is quick to compile.
function(varve_batch target)
  if(NOT VARVE_UNITY)
    return()
  endif()
  set(most ${VARVE_BATCH_FILES})
  if("LARGE" IN_LIST ARGN)
    math(EXPR most "${VARVE_LARGE_BATCH_FACTOR} * ${most}")
  endif()
  set_target_properties(${target} PROPERTIES UNITY_BUILD ON UNITY_BUILD_MODE GROUP)
  # g++ takes an included source for a header, in which private types would be a mistake.
  target_compile_options(${target} PRIVATE $<$<CXX_COMPILER_ID:GNU>:-Wno-subobject-linkage>)
  if(NOT "LARGE" IN_LIST ARGN)
    # g++ collects no garbage below this many KiB, which a batch of the library needs anyway.
    target_compile_options(${target} PRIVATE $<$<CXX_COMPILER_ID:GNU>:--param=ggc-min-heapsize=524288>)
  endif()
  get_target_property(sources ${target} SOURCES)
  set(folders)
  foreach(source ${sources})
    cmake_path(GET source PARENT_PATH folder)
    cmake_path(ABSOLUTE_PATH folder)
    cmake_path(RELATIVE_PATH folder BASE_DIRECTORY "${PROJECT_SOURCE_DIR}")
    string(REGEX MATCH "^(tools/[^/]+|[^/]+)(/[^/]+)?" folder "${folder}")
    string(MAKE_C_IDENTIFIER "${folder}" folder)
    list(APPEND folders "${folder}")
    list(APPEND sources_of_${folder} "${source}")
  endforeach()
  list(REMOVE_DUPLICATES folders)
  foreach(folder ${folders})
    list(LENGTH sources_of_${folder} count)
    if(count EQUAL 1)
      continue()
    endif()
    math(EXPR batches "(${count} + ${most} - 1) / ${most}")
    set(position 0)
    foreach(source ${sources_of_${folder}})
      math(EXPR batch "${position} * ${batches} / ${count}")
      math(EXPR position "${position} + 1")
      set_source_files_properties("${source}" PROPERTIES UNITY_GROUP "${folder}_${batch}")
    endforeach()
  endforeach()
endfunction()
