# SPDX-License-Identifier: MIT OR Apache-2.0
foreach(name absences calls discards habits leases lifespan locks machines outages remote
             restarts schedules stand_in_server stops waits workflows)
  varve_python_cases(queue.${name} queue/test_${name}.py ONE_ENTRY)
endforeach()
foreach(name access costs loop operate replace show tasks workers)
  add_test(NAME queue.${name}
           COMMAND "${Python_EXECUTABLE}" -B "${CMAKE_CURRENT_LIST_DIR}/test_${name}.py")
  set_tests_properties(queue.${name} PROPERTIES ENVIRONMENT "VARVE=$<TARGET_FILE:varve_tool>")
endforeach()
if(TARGET varve_serve)
  varve_python_cases(queue.gates queue/test_gates.py ONE_ENTRY)
endif()
