# SPDX-License-Identifier: MIT OR Apache-2.0
add_test(NAME released.differences
         COMMAND "${VARVE_PYTHON}" -B "${CMAKE_CURRENT_LIST_DIR}/differences_test.py")
