# SPDX-License-Identifier: MIT OR Apache-2.0
# Sources of one folder are compiled several at a time. They read the same headers and instantiate the
# same templates, which is two thirds of what each costs alone. tests/lint/private_names.py keeps their
# private names apart; scripts/tidy reads each file alone, so that it still includes what it uses.
option(VARVE_UNITY "Compile the sources of a folder several at a time" ON)

# More would gain little, and cost memory and time after a change to one file.
set(varve_most_in_a_batch 16)

# Puts the sources of a target into batches of even size, folder by folder.
function(varve_batch target)
  if(NOT VARVE_UNITY)
    return()
  endif()
  set_target_properties(${target} PROPERTIES UNITY_BUILD ON UNITY_BUILD_MODE GROUP)
  # g++ takes an included source for a header, in which private types would be a mistake.
  target_compile_options(${target} PRIVATE $<$<CXX_COMPILER_ID:GNU>:-Wno-subobject-linkage>)
  get_target_property(sources ${target} SOURCES)
  set(folders)
  foreach(source ${sources})
    cmake_path(GET source PARENT_PATH folder)
    cmake_path(ABSOLUTE_PATH folder)
    cmake_path(RELATIVE_PATH folder BASE_DIRECTORY "${PROJECT_SOURCE_DIR}")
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
    math(EXPR batches "(${count} + ${varve_most_in_a_batch} - 1) / ${varve_most_in_a_batch}")
    set(position 0)
    foreach(source ${sources_of_${folder}})
      math(EXPR batch "${position} * ${batches} / ${count}")
      math(EXPR position "${position} + 1")
      set_source_files_properties("${source}" PROPERTIES UNITY_GROUP "${folder}_${batch}")
    endforeach()
  endforeach()
endfunction()
