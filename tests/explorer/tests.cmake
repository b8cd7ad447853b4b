# SPDX-License-Identifier: MIT OR Apache-2.0
if(TARGET varve_tool AND TARGET varve_serve AND Python_EXECUTABLE)
  add_test(NAME explorer.local_users
           COMMAND "${Python_EXECUTABLE}" -B "${CMAKE_CURRENT_LIST_DIR}/local_users_test.py")
  set_tests_properties(explorer.local_users PROPERTIES ENVIRONMENT "VARVE=$<TARGET_FILE:varve_tool>")
endif()
