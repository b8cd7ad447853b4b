# SPDX-License-Identifier: MIT OR Apache-2.0
# DuckDB's library writes Parquet. The program loads it from ../lib/varve, relative to itself.
set(varve_duckdb_dir "${PROJECT_BINARY_DIR}/tools/lib/varve")
if(VARVE_FETCH_DUCKDB AND VARVE_BUILD_TOOL AND NOT CMAKE_CROSSCOMPILING)
  execute_process(COMMAND "${CMAKE_COMMAND}" -D "DIRECTORY=${varve_duckdb_dir}"
                          -P "${CMAKE_CURRENT_LIST_DIR}/FetchDuckdb.cmake"
                  RESULT_VARIABLE varve_duckdb_failed ERROR_VARIABLE varve_duckdb_problem)
  if(varve_duckdb_failed)
    string(REGEX REPLACE "^CMake Error[^\n]*\n *|\n+$" "" varve_duckdb_problem
           "${varve_duckdb_problem}")
    message(WARNING "${varve_duckdb_problem} Varve is built without it; Parquet export will work "
                    "only where VARVE_DUCKDB names a libduckdb.so.")
  endif()
endif()

function(varve_install_duckdb destination component)
  install(FILES "${varve_duckdb_dir}/libduckdb.so" "${varve_duckdb_dir}/LICENSE-DuckDB"
          DESTINATION "${destination}" COMPONENT ${component} OPTIONAL)
endfunction()
