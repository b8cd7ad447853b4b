# SPDX-License-Identifier: MIT OR Apache-2.0
if(TARGET varve_tool AND VARVE_BUILD_PYTHON)
  add_test(NAME jss.media
           COMMAND "${Python_EXECUTABLE}" -B "${CMAKE_CURRENT_LIST_DIR}/payload/media_test.py")
  set(modules "${PROJECT_SOURCE_DIR}/tests/python:${PROJECT_BINARY_DIR}/bindings/python")
  set_tests_properties(jss.media PROPERTIES
    ENVIRONMENT "PYTHONPATH=${modules};VARVE=$<TARGET_FILE:varve_tool>")
  add_test(NAME jss.references
           COMMAND "${Python_EXECUTABLE}" -B "${CMAKE_CURRENT_LIST_DIR}/index/references_test.py")
  set_tests_properties(jss.references PROPERTIES ENVIRONMENT
    "PYTHONPATH=${modules}:${PROJECT_SOURCE_DIR}/tests/record;VARVE=$<TARGET_FILE:varve_tool>")
endif()
