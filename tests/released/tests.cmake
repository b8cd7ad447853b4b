# SPDX-License-Identifier: MIT OR Apache-2.0
add_test(NAME released.differences
         COMMAND "${Python_EXECUTABLE}" -B "${CMAKE_CURRENT_LIST_DIR}/differences_test.py")
