# SPDX-License-Identifier: MIT OR Apache-2.0
if(TARGET varve_tool)
  add_test(NAME store.follow_repeats
           COMMAND "${Python_EXECUTABLE}" -B "${CMAKE_CURRENT_LIST_DIR}/follow_repeats_test.py")
  set_tests_properties(store.follow_repeats PROPERTIES ENVIRONMENT "VARVE=$<TARGET_FILE:varve_tool>")
endif()
