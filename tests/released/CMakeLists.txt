# SPDX-License-Identifier: MIT OR Apache-2.0
# The compiled tests of the released commits that `run` has unpacked, against today's library.
function(varve_released_program commit name)
  set(target released_${commit}_${name})
  add_executable(${target} ${ARGN})
  set_target_properties(${target} PROPERTIES OUTPUT_NAME ${name} LINKER_LANGUAGE CXX
    RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/released/${commit}/bin")
  target_link_libraries(${target} PRIVATE varve)
  target_compile_options(${target} PRIVATE -O0)
  add_dependencies(released_${commit} ${target})
endfunction()

file(GLOB trees "${PROJECT_BINARY_DIR}/released/*")
foreach(tree ${trees})
  cmake_path(GET tree FILENAME commit)
  add_custom_target(released_${commit})
  varve_released_program(${commit} guide "${tree}/guide.cpp" "${tree}/guide.c")
  target_compile_options(released_${commit}_guide PRIVATE -Wall -Wextra -Werror)

  file(GLOB sources "${tree}/tests/capi/*.c")
  foreach(source ${sources})
    cmake_path(GET source STEM name)
    varve_released_program(${commit} capi_${name} "${source}")
  endforeach()

  set(cli released_${commit}_cli)
  file(GLOB sources "${tree}/tests/cli/*.cpp")
  varve_released_program(${commit} cli ${sources})
  set_target_properties(${cli} PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 0)
  target_include_directories(${cli} BEFORE PRIVATE "${tree}" "${tree}/moved")
  target_compile_options(${cli} PRIVATE -w)
  if(VARVE_TEST_COMPILER)
    varve_compile_by_clang(${cli})
  endif()
  target_link_options(${cli} PRIVATE "${varve_library_first}")
  target_link_libraries(${cli} PRIVATE varve_cli varve_sim GTest::gmock GTest::gtest_main)
  target_compile_definitions(${cli} PRIVATE VARVE_TEST_SOURCE_DIR="${tree}"
    VARVE_TEST_STAND_INS_DIR="${stand_ins}"
    VARVE_TEST_SHARED_DIR="${VARVE_SHARED_DIR}" VARVE_TEST_TOOL="$<TARGET_FILE:varve_tool>")
endforeach()
