# SPDX-License-Identifier: MIT OR Apache-2.0
# Finds the libraries of what was chosen, and sets
#   varve_components       the components that can be linked
#   varve_library_modules  the modules of libvarve.a
#   varve_chosen_modules   all modules that get a target; each is compiled only if something links it

# Debian's package of each library, for the message that lists the missing ones.
foreach(name cctz cli11 flatbuffers isal lz4 pq simdjson utf8proc wslay xxhash zstd argon2)
  set(varve_${name}_package lib${name}-dev)
endforeach()
set(varve_crypto_package libssl-dev)
set(varve_curl_package libcurl4-openssl-dev)
set(varve_sqlite_package libsqlite3-dev)

varve_modules_of_products(varve_chosen_modules ${varve_chosen_products})
if(VARVE_BUILD_TESTS)  # they link each product
  list(TRANSFORM varve_products PREPEND absent_ OUTPUT_VARIABLE stand_ins)
  list(APPEND varve_chosen_modules ${stand_ins})
endif()
if(NOT VARVE_BUILD_PYTHON)
  varve_leave_out(varve_chosen_modules bindings/python)
endif()
if(NOT VARVE_BUILD_TOOL)
  varve_leave_out(varve_chosen_modules ${varve_program_folders})
endif()
if(NOT (VARVE_BUILD_TOOL OR VARVE_BUILD_PYTHON OR VARVE_BUILD_SQLITE OR VARVE_BUILD_DUCKDB))
  set(varve_chosen_modules "")
endif()
foreach(component ${varve_components})
  list(APPEND varve_chosen_modules ${varve_component_${component}})
endforeach()
varve_libraries_of(libraries ${varve_chosen_modules})
list(REMOVE_ITEM libraries pybind11)  # bindings/python finds it, for its interpreter
varve_find_libraries(${libraries})
if(varve_missing)
  set(packages "")
  foreach(name ${libraries})
    if(NOT varve_${name}_target)
      list(APPEND packages ${varve_${name}_package})
    endif()
  endforeach()
  if(NOT PKG_CONFIG_EXECUTABLE)
    list(APPEND packages pkg-config)
  endif()
  list(JOIN packages " " packages)
  message(FATAL_ERROR "Varve needs these libraries with their headers: ${varve_missing}. Install these "
                      "Debian packages, or your distribution's equivalents:\n  ${packages}")
endif()

# A light component and its format come together, if the format's libraries are there.
foreach(light ${varve_light_components})
  set(format ${varve_${light}_format})
  if(format IN_LIST varve_components)
    list(APPEND varve_components ${light})
  elseif(light IN_LIST varve_components)
    varve_libraries_of(libraries ${varve_component_${format}})
    varve_find_libraries(${libraries})
    if(varve_missing)
      message(STATUS "Varve: varve::${format} is not available without ${varve_missing}")
    else()
      list(APPEND varve_components ${format})
    endif()
  endif()
endforeach()
list(REMOVE_DUPLICATES varve_components)

set(varve_library_modules "")
foreach(component ${varve_components})
  list(APPEND varve_library_modules ${varve_component_${component}})
endforeach()
varve_closure(varve_library_modules ${varve_library_modules})
varve_closure(varve_chosen_modules ${varve_chosen_modules} ${varve_library_modules})
