# SPDX-License-Identifier: MIT OR Apache-2.0
function(varve_exports_test name python script)
  add_test(NAME exports.${name}
           COMMAND "${python}" -B "${CMAKE_CURRENT_LIST_DIR}/${script}" ${ARGN})
  set(modules "${PROJECT_SOURCE_DIR}/tests/python:${PROJECT_BINARY_DIR}/bindings/python")
  set_tests_properties(exports.${name} PROPERTIES
    ENVIRONMENT "PYTHONPATH=${modules};VARVE=$<TARGET_FILE:varve_tool>"
    SKIP_REGULAR_EXPRESSION "PostgreSQL is not installed")
endfunction()

if(TARGET varve_tool)
  varve_exports_test(sqlite "${Python_EXECUTABLE}" database_test.py Sqlite)
  varve_exports_test(postgres "${Python_EXECUTABLE}" database_test.py Postgres)
  varve_exports_test(sqlite_repairs "${Python_EXECUTABLE}" repairs_test.py Sqlite)
  varve_exports_test(postgres_repairs "${Python_EXECUTABLE}" repairs_test.py Postgres)
  varve_exports_test(sqlite_triggers "${Python_EXECUTABLE}" triggers_test.py Sqlite)
  varve_exports_test(postgres_triggers "${Python_EXECUTABLE}" triggers_test.py Postgres)
  varve_exports_test(postgres_translated "${Python_EXECUTABLE}" triggers_test.py Translated
                     -k broken -k still_needed -k latest_version)
  varve_exports_test(feed_outages "${Python_EXECUTABLE}" feed_outages_test.py)
  varve_exports_test(postgres_life "${Python_EXECUTABLE}" ../life/with_postgres.py $<TARGET_FILE:test_life>)
  if(VARVE_BUILD_PYTHON)
    varve_exports_test(changes "${Python_EXECUTABLE}" changes_test.py)
    varve_exports_test(analysis "${Python_EXECUTABLE}" ../python/test_analysis.py)
    if(TARGET varve_sqlite AND NOT VARVE_SANITIZE)
      set_property(TEST exports.changes APPEND PROPERTY
        ENVIRONMENT "VARVE_SQLITE=$<TARGET_FILE:varve_sqlite>")
    endif()
  endif()
endif()
