# SPDX-License-Identifier: MIT OR Apache-2.0
# Only the code that ships has the libraries that the README's program promises.
if(VARVE_INSTALL AND CMAKE_BUILD_TYPE STREQUAL "Release" AND varve_section_options
   AND CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64")
  add_test(NAME install.readme_program
           COMMAND "${Python_EXECUTABLE}" -B "${CMAKE_CURRENT_LIST_DIR}/readme_program.py"
                   "${PROJECT_BINARY_DIR}")
  # Each script gets an installation of its own.
  foreach(script examples/consensus_log install/pkg_config)
    cmake_path(GET script FILENAME name)
    add_test(NAME install.${name}
             COMMAND sh -c "rm -rf \"$2\" && \"$0\" --install \"$1\" --prefix \"$2\" --component Development && exec \"$3\" -B \"$4\" \"$2\""
                     "${CMAKE_COMMAND}" "${PROJECT_BINARY_DIR}" "${CMAKE_CURRENT_BINARY_DIR}/installed/${name}"
                     "${Python_EXECUTABLE}" "${PROJECT_SOURCE_DIR}/tests/${script}.py")
  endforeach()
endif()
