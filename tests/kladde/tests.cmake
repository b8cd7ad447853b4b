# SPDX-License-Identifier: MIT OR Apache-2.0
add_test(NAME kladde.compile_errors
         COMMAND "${Python_EXECUTABLE}" -B "${CMAKE_CURRENT_LIST_DIR}/compile_errors.py"
                 "${CMAKE_CXX_COMPILER}" "${PROJECT_SOURCE_DIR}/include")
add_test(NAME kladde.compile_lossy_types
         COMMAND "${Python_EXECUTABLE}" -B "${CMAKE_CURRENT_LIST_DIR}/compile_lossy_types.py"
                 "${CMAKE_CXX_COMPILER}" "${PROJECT_SOURCE_DIR}/include")
