# SPDX-License-Identifier: MIT OR Apache-2.0
if(TARGET varve_tool)
  add_test(NAME python.prompt COMMAND "${Python_EXECUTABLE}" -B "${CMAKE_CURRENT_LIST_DIR}/test_prompt.py")
  set_tests_properties(python.prompt PROPERTIES TIMEOUT 600
    ENVIRONMENT "VARVE=$<TARGET_FILE:varve_tool>")
  if(VARVE_BUILD_PYTHON)
    foreach(name earlier_logs engines hidden identifiers interpreter meaning lookups numbers open_log pages
                 scratch shortcuts)
      add_test(NAME python.${name}
               COMMAND "${Python_EXECUTABLE}" -B "${CMAKE_CURRENT_LIST_DIR}/test_${name}.py")
      set_tests_properties(python.${name} PROPERTIES ENVIRONMENT
        "PYTHONPATH=${PROJECT_BINARY_DIR}/bindings/python;VARVE=$<TARGET_FILE:varve_tool>")
    endforeach()
  endif()
endif()
