# SPDX-License-Identifier: MIT OR Apache-2.0
foreach(name access calls lifespan loop operate replace show tasks waits workers)
  set(runner)
  if(name MATCHES "^(calls|lifespan|waits)$")
    set(runner "${PROJECT_SOURCE_DIR}/tests/run_cases.py")
  endif()
  add_test(NAME queue.${name}
           COMMAND "${VARVE_PYTHON}" -B ${runner} "${CMAKE_CURRENT_LIST_DIR}/test_${name}.py")
  set_tests_properties(queue.${name} PROPERTIES ENVIRONMENT "VARVE=$<TARGET_FILE:varve_tool>")
endforeach()
