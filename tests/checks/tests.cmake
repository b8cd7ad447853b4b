# SPDX-License-Identifier: MIT OR Apache-2.0
foreach(name plan runs)
  add_test(NAME checks.${name}
           COMMAND "${VARVE_PYTHON}" -B "${CMAKE_CURRENT_LIST_DIR}/${name}_test.py")
endforeach()
