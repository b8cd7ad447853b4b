# SPDX-License-Identifier: MIT OR Apache-2.0
add_test(NAME kladde.compile_errors
         COMMAND "${Python_EXECUTABLE}" -B "${CMAKE_CURRENT_LIST_DIR}/compile_errors.py"
                 "${CMAKE_CXX_COMPILER}" "${PROJECT_SOURCE_DIR}/include")
add_test(NAME kladde.compile_lossy_types
         COMMAND "${Python_EXECUTABLE}" -B "${CMAKE_CURRENT_LIST_DIR}/compile_lossy_types.py"
                 "${CMAKE_CXX_COMPILER}" "${PROJECT_SOURCE_DIR}/include")

# Only GCC has reflection.
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_CXX_COMPILER_VERSION VERSION_GREATER_EQUAL 16
   AND TARGET test_kladde AND NOT CMAKE_CROSSCOMPILING)
  foreach(way macros reflection)
    add_executable(game_with_${way} "${PROJECT_SOURCE_DIR}/tests/reflection/game.cpp")
    target_link_libraries(game_with_${way} PRIVATE varve::varve varve_settings)
    target_compile_options(game_with_${way} PRIVATE -O0)
    add_dependencies(test_kladde game_with_${way})
  endforeach()
  target_link_libraries(game_with_reflection PRIVATE varve::reflection)
  add_test(NAME kladde.reflection
           COMMAND "${Python_EXECUTABLE}" -B "${PROJECT_SOURCE_DIR}/tests/reflection/check.py"
                   "${CMAKE_CXX_COMPILER}" "${PROJECT_SOURCE_DIR}/include"
                   $<TARGET_FILE:game_with_macros> $<TARGET_FILE:game_with_reflection>)
endif()
