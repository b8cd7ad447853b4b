# SPDX-License-Identifier: MIT OR Apache-2.0
# The C interface, used from C11, and the names that it exports.
foreach(name jobs round_trip writers hurt held log earlier_logs print_scan)
  set(target capi_${name})
  add_executable(${target} ${name}.c)
  set_target_properties(${target} PROPERTIES
    C_STANDARD 11 C_STANDARD_REQUIRED ON C_EXTENSIONS OFF LINKER_LANGUAGE CXX)
  target_compile_options(${target} PRIVATE -Wall -Wextra -Wpedantic -Wstrict-prototypes -Werror)
  target_link_libraries(${target} PRIVATE varve)
  if(VARVE_SANITIZE)
    target_link_options(${target} PRIVATE -fsanitize=${VARVE_SANITIZE})
  endif()
  if(name STREQUAL print_scan)
    continue()  # python.options runs it
  endif()
  set(scratch "${CMAKE_CURRENT_BINARY_DIR}/scratch-${name}")
  set(prepare "rm -rf \"$2\" && mkdir -p \"$2\"")
  if(name STREQUAL earlier_logs)
    string(APPEND prepare " && tar -xzf \"${PROJECT_SOURCE_DIR}/tests/earlier/log/stores.tar.gz\" -C \"$2\"")
  endif()
  add_test(NAME capi.${name}
           COMMAND sh -c "${prepare} && exec \"$1\" \"$2\"" sh $<TARGET_FILE:${target}> "${scratch}")
endforeach()
add_test(NAME capi.symbols
         COMMAND "${Python_EXECUTABLE}" "${CMAKE_CURRENT_SOURCE_DIR}/check_symbols.py"
                 $<TARGET_FILE:$<IF:$<TARGET_EXISTS:varve_shared>,varve_shared,varve>>
                 "${PROJECT_SOURCE_DIR}/include/varve.h" "${CMAKE_CURRENT_SOURCE_DIR}/symbols.txt")
get_directory_property(tests TESTS)
set_tests_properties(${tests} PROPERTIES LABELS capi ENVIRONMENT VARVE_ASSERTIONS=1)
