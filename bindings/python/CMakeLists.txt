# SPDX-License-Identifier: MIT OR Apache-2.0
# The Python package. In a build tree, bindings/python is a directory for PYTHONPATH. pip installs
# the component Python (pyproject.toml).
set(PYBIND11_FINDPYTHON ON)
find_package(Python 3.15 COMPONENTS Interpreter Development.Module)
if(Python_FOUND)
  execute_process(COMMAND "${Python_EXECUTABLE}" -m pybind11 --cmakedir ERROR_QUIET
                  OUTPUT_VARIABLE pybind11_of_python OUTPUT_STRIP_TRAILING_WHITESPACE)
  find_package(pybind11 3.1 CONFIG QUIET HINTS "${pybind11_of_python}")
endif()
if(NOT Python_FOUND OR NOT pybind11_FOUND)
  message(FATAL_ERROR "Varve's Python package needs Python 3.15 with its headers, and pybind11 3.1. "
                      "`scripts/venv build` makes such an environment, which the presets use.")
endif()

set(varve_pybind11_target pybind11::headers Python::Module)
varve_add_modules(added "${CMAKE_CURRENT_SOURCE_DIR}")
set_property(GLOBAL PROPERTY varve_python_suffix ".${Python_SOABI}${CMAKE_SHARED_MODULE_SUFFIX}")

# Makes the native module with the given products in `directory`.
function(varve_add_python_module target directory)
  varve_modules_of_products(modules ${ARGN})
  varve_leave_out(modules src tools)
  varve_objects_of(objects ${modules})
  varve_library_of_products(library ${ARGN})
  get_property(suffix GLOBAL PROPERTY varve_python_suffix)
  add_library(${target} MODULE ${objects})
  set_target_properties(${target} PROPERTIES OUTPUT_NAME _varve PREFIX "" SUFFIX "${suffix}"
                        LIBRARY_OUTPUT_DIRECTORY "${directory}")
  target_link_libraries(${target} PRIVATE ${library} varve_settings varve_own_runtime)
  # The library comes first, for its optimised templates.
  target_link_options(${target} PRIVATE LINKER:--gc-sections
                      "LINKER:--whole-archive,$<TARGET_FILE:${library}>,--no-whole-archive")
endfunction()
varve_add_python_module(varve_python "${CMAKE_CURRENT_BINARY_DIR}/varve" ${varve_chosen_products})

file(GLOB_RECURSE package_files CONFIGURE_DEPENDS RELATIVE "${CMAKE_CURRENT_SOURCE_DIR}"
     varve/*.py varve/*.pyi varve/py.typed)
foreach(file ${package_files})
  configure_file("${file}" "${file}" COPYONLY)
endforeach()
# Where the package finds its extensions and DuckDB. The link to one that is not built leads nowhere.
file(MAKE_DIRECTORY "${CMAKE_CURRENT_BINARY_DIR}/varve/lib/varve")
foreach(extension sqlite/varve_sqlite.so duckdb/varve.duckdb_extension ../tools/lib/varve/libduckdb.so)
  cmake_path(GET extension FILENAME name)
  file(CREATE_LINK "../../../../${extension}" "${CMAKE_CURRENT_BINARY_DIR}/varve/lib/varve/${name}"
       SYMBOLIC)
endforeach()

# Where varve.tasks looks for the job server.
file(MAKE_DIRECTORY "${CMAKE_CURRENT_BINARY_DIR}/varve/bin")
file(CREATE_LINK ../../../../tools/varve/varve "${CMAKE_CURRENT_BINARY_DIR}/varve/bin/varve"
     SYMBOLIC)

# A wheel of the module alone, for this machine's libraries. It needs no packaging tools.
set(VARVE_WHEEL_DIR "${CMAKE_CURRENT_BINARY_DIR}/wheel" CACHE INTERNAL "Where the wheel is put")
add_custom_command(OUTPUT "${VARVE_WHEEL_DIR}.stamp"
  COMMAND "${Python_EXECUTABLE}" "${CMAKE_CURRENT_SOURCE_DIR}/make_wheel.py"
          --version "${PROJECT_VERSION}+stores" --package "${CMAKE_CURRENT_BINARY_DIR}/varve"
          --licenses "${PROJECT_SOURCE_DIR}" --out "${VARVE_WHEEL_DIR}"
  COMMAND "${CMAKE_COMMAND}" -E touch "${VARVE_WHEEL_DIR}.stamp"
  DEPENDS varve_python ${package_files} make_wheel.py VERBATIM)
add_custom_target(wheel ALL DEPENDS "${VARVE_WHEEL_DIR}.stamp")

if(NOT SKBUILD OR NOT PROJECT_IS_TOP_LEVEL)
  return()
endif()
if(NOT SKBUILD_PROJECT_VERSION VERSION_EQUAL PROJECT_VERSION)
  message(FATAL_ERROR "pyproject.toml and CMakeLists.txt state different versions")
endif()
add_custom_target(varve_wheel_parts DEPENDS varve_python varve_tool)
install(TARGETS varve_python LIBRARY DESTINATION varve COMPONENT Python)
install(TARGETS varve_tool RUNTIME DESTINATION varve/bin COMPONENT Python)
foreach(extension varve_sqlite varve_duckdb)
  if(NOT TARGET ${extension})
    continue()
  endif()
  add_dependencies(varve_wheel_parts ${extension})
  # Stripped by the linker, because `strip` would remove the footer that DuckDB checks.
  target_link_options(${extension} PRIVATE -s)
  install(PROGRAMS $<TARGET_FILE:${extension}> DESTINATION varve/lib/varve COMPONENT Python)
endforeach()
varve_install_duckdb(varve/lib/varve Python)
cmake_path(GET Python_EXECUTABLE PARENT_PATH python_programs)
find_program(VARVE_PATCHELF patchelf HINTS "${python_programs}")
if(VARVE_PATCHELF)
  install(CODE "execute_process(COMMAND_ERROR_IS_FATAL ANY
    COMMAND \"${Python_EXECUTABLE}\" \"${CMAKE_CURRENT_SOURCE_DIR}/bundle_libraries.py\"
            \"${VARVE_PATCHELF}\" \"\${CMAKE_INSTALL_PREFIX}/varve\")" COMPONENT Python)
else()
  message(WARNING "patchelf was not found, so the package will need this system's libraries")
endif()
