# SPDX-License-Identifier: MIT OR Apache-2.0
# The Python package: build/.../bindings/python/varve is importable, the target `wheel` packs it.
set(Python_EXECUTABLE /usr/bin/python3 CACHE FILEPATH "The interpreter to build for")
set(PYBIND11_FINDPYTHON ON)
find_package(Python 3.9 REQUIRED COMPONENTS Interpreter Development.Module)
find_package(pybind11 2.10 REQUIRED CONFIG)

pybind11_add_module(varve_python MODULE NO_EXTRAS requests.cpp reading.cpp writing.cpp log.cpp
                    jobs.cpp)
target_link_libraries(varve_python PRIVATE varve varve_settings)
target_include_directories(varve_python PRIVATE "${PROJECT_SOURCE_DIR}/src")
set_target_properties(varve_python PROPERTIES OUTPUT_NAME _varve CXX_VISIBILITY_PRESET hidden
  LIBRARY_OUTPUT_DIRECTORY "${CMAKE_CURRENT_BINARY_DIR}/varve")
# What the static library has stays inside the module.
target_link_options(varve_python PRIVATE -Wl,--exclude-libs,ALL)
set(python_built)
foreach(file __init__.py __init__.pyi _jobs.py _log.py py.typed)
  configure_file("varve/${file}" "${CMAKE_CURRENT_BINARY_DIR}/varve/${file}" COPYONLY)
  list(APPEND python_built "${CMAKE_CURRENT_BINARY_DIR}/varve/${file}")
endforeach()

set(VARVE_WHEEL_DIR "${CMAKE_CURRENT_BINARY_DIR}/wheel" CACHE INTERNAL "Where the wheel is put")
add_custom_command(OUTPUT "${VARVE_WHEEL_DIR}.stamp"
  COMMAND "${Python_EXECUTABLE}" "${CMAKE_CURRENT_SOURCE_DIR}/make_wheel.py"
          --version "${PROJECT_VERSION}" --package "${CMAKE_CURRENT_BINARY_DIR}/varve"
          --licenses "${PROJECT_SOURCE_DIR}" --out "${VARVE_WHEEL_DIR}"
  COMMAND "${CMAKE_COMMAND}" -E touch "${VARVE_WHEEL_DIR}.stamp"
  DEPENDS varve_python ${python_built} make_wheel.py VERBATIM)
add_custom_target(wheel ALL DEPENDS "${VARVE_WHEEL_DIR}.stamp")
