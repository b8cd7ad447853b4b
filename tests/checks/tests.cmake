# SPDX-License-Identifier: MIT OR Apache-2.0
foreach(name plan runs)
  add_test(NAME checks.${name}
           COMMAND "${Python_EXECUTABLE}" -B "${CMAKE_CURRENT_LIST_DIR}/${name}_test.py")
endforeach()
