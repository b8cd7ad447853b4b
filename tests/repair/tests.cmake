# SPDX-License-Identifier: MIT OR Apache-2.0
if(TARGET varve_tool AND Python_EXECUTABLE)
  foreach(name access_list advice command follow gap_list gap_states lost_terms monitor moved_store
               newer_data outside_keys replaced_store second_loss)
    add_test(NAME repair.${name}
             COMMAND "${Python_EXECUTABLE}" -B "${CMAKE_CURRENT_LIST_DIR}/${name}_test.py")
    set_tests_properties(repair.${name} PROPERTIES ENVIRONMENT "VARVE=$<TARGET_FILE:varve_tool>")
  endforeach()
endif()
if(TARGET varve_tool AND Python_EXECUTABLE)
  add_test(NAME repair.checkpoint
           COMMAND "${Python_EXECUTABLE}" -B "${CMAKE_CURRENT_LIST_DIR}/checkpoint_test.py")
  set_tests_properties(repair.checkpoint PROPERTIES ENVIRONMENT
    "VARVE=$<TARGET_FILE:varve_tool>;VARVE_SHARED_DIR=${VARVE_SHARED_DIR}")
endif()
if(COMMAND varve_aged_test)
  varve_aged_test(repair.single_damage "${CMAKE_CURRENT_LIST_DIR}/single_damage_test.py")
endif()
if(TARGET varve_tool AND TARGET varve_python)
  foreach(name busy_backup cloned_backup keeps lost_settings nightly nightly_advice
               nightly_consumers nightly_drops nightly_pruning queue_backup restored_log
               truncated_log)
    add_test(NAME repair.${name}
             COMMAND "${Python_EXECUTABLE}" -B "${CMAKE_CURRENT_LIST_DIR}/${name}_test.py")
    set_tests_properties(repair.${name} PROPERTIES ENVIRONMENT
      "PYTHONPATH=${PROJECT_BINARY_DIR}/bindings/python;VARVE=$<TARGET_FILE:varve_tool>")
  endforeach()
endif()
