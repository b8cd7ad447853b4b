# SPDX-License-Identifier: MIT OR Apache-2.0
varve_add_modules(added "${CMAKE_CURRENT_SOURCE_DIR}")
foreach(name ${added})
  target_include_directories(varve.${name} PRIVATE "${CMAKE_CURRENT_SOURCE_DIR}")
endforeach()

# Makes the program `varve` with the given products. It takes their objects and no archive, because
# commands register themselves, and a linker would drop the objects that nobody names.
function(varve_add_program target)
  varve_modules_of_products(modules ${ARGN})
  varve_leave_out(modules bindings)
  varve_objects_of(objects ${modules})
  varve_links_of(links ${modules})
  add_executable(${target} ${objects})
  set_target_properties(${target} PROPERTIES OUTPUT_NAME varve)
  target_link_libraries(${target} PRIVATE varve_settings varve_own_runtime ${links})
endfunction()
varve_add_program(varve_tool ${varve_chosen_products})

# For the tests, which call the program in their own process: all of it but main().
if(varve_is_whole)
  list(REMOVE_ITEM added main)
  varve_objects_of(objects ${added})
  add_library(varve_cli INTERFACE)
  target_sources(varve_cli INTERFACE ${objects})
  target_include_directories(varve_cli INTERFACE "${CMAKE_CURRENT_SOURCE_DIR}")
  target_link_libraries(varve_cli INTERFACE varve_serve varve_settings)
endif()
