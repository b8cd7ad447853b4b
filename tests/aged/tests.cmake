# SPDX-License-Identifier: MIT OR Apache-2.0
if(NOT TARGET varve_tool OR NOT TARGET varve_serve OR CMAKE_CROSSCOMPILING
   OR VARVE_THREADED_TESTS_ONLY)
  return()
endif()

add_library(aged_clock MODULE "${CMAKE_CURRENT_LIST_DIR}/earlier_clock.c")
add_executable(aged_embedder "${CMAKE_CURRENT_LIST_DIR}/embedder.cpp")
add_executable(aged_c_calls "${CMAKE_CURRENT_LIST_DIR}/c_calls.c")
set_target_properties(aged_c_calls PROPERTIES C_STANDARD 11 LINKER_LANGUAGE CXX)
foreach(target aged_embedder aged_c_calls)
  target_link_libraries(${target} PRIVATE varve)
  target_compile_options(${target} PRIVATE -O0 -Wall -Wextra -Werror)
  if(VARVE_SANITIZE)
    target_link_options(${target} PRIVATE -fsanitize=${VARVE_SANITIZE})
  endif()
endforeach()
set(scripts_of_aged_need
  aged_clock aged_embedder aged_c_calls varve_python varve_sqlite varve_duckdb)

# The Python that runs the table cannot load sanitized code.
set(aged_environment
  "VARVE=$<TARGET_FILE:varve_tool>" "VARVE_AGED=${CMAKE_CURRENT_BINARY_DIR}/aged-stores")
if(VARVE_SANITIZE)
  list(APPEND aged_environment VARVE_SANITIZED=1)
elseif(TARGET varve_python)
  list(APPEND aged_environment "PYTHONPATH=${PROJECT_BINARY_DIR}/bindings/python")
endif()

# Registers a script that uses the aged stores. They are made once for all such scripts.
function(varve_aged_test name script)
  add_test(NAME ${name} COMMAND "${Python_EXECUTABLE}" -B "${script}" ${ARGN})
  set_tests_properties(${name} PROPERTIES TIMEOUT 900 ENVIRONMENT "${aged_environment}")
  if(NOT name STREQUAL "aged.stores")
    set_tests_properties(${name} PROPERTIES FIXTURES_REQUIRED aged_stores)
  endif()
endfunction()

varve_aged_test(aged.stores "${CMAKE_CURRENT_LIST_DIR}/aged_stores.py")
set_tests_properties(aged.stores PROPERTIES FIXTURES_SETUP aged_stores)
foreach(store log queue recording document)
  varve_aged_test(aged.${store} "${CMAKE_CURRENT_LIST_DIR}/table_test.py" "*/${store}/*")
endforeach()
varve_aged_test(aged.manual "${CMAKE_CURRENT_LIST_DIR}/manual_test.py")
varve_aged_test(aged.offsite "${CMAKE_CURRENT_LIST_DIR}/offsite_test.py")
