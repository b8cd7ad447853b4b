# SPDX-License-Identifier: MIT OR Apache-2.0
if(VARVE_PYTHON AND TARGET varve_tool)
  foreach(name endurance import index salvaged)
    varve_python_cases(record.${name} record/${name}_test.py)
  endforeach()
  foreach(name failover history record refetch unattended)
    add_test(NAME record.${name}
             COMMAND "${VARVE_PYTHON}" -B "${PROJECT_SOURCE_DIR}/tests/run_cases.py"
                     "${CMAKE_CURRENT_LIST_DIR}/${name}_test.py")
    set_tests_properties(record.${name} PROPERTIES TIMEOUT 900
      ENVIRONMENT "VARVE=$<TARGET_FILE:varve_tool>;VARVE_SHARED_DIR=${VARVE_SHARED_DIR}")
  endforeach()
endif()
