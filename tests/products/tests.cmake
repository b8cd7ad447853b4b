# SPDX-License-Identifier: MIT OR Apache-2.0
# Links each component and each product alone, from the objects of this build.
if(VARVE_SANITIZE OR CMAKE_CROSSCOMPILING)
  return()
endif()

# A shared library keeps every function, so this fails if a module calls one that it does not declare,
# or needs another library.
foreach(name ${varve_light_components} ${varve_formats})
  varve_closure(modules ${varve_component_${name}})
  varve_objects_of(objects ${modules})
  varve_links_of(links ${modules})
  add_library(component_${name} SHARED ${objects})
  target_link_libraries(component_${name} PRIVATE ${links})
  target_link_options(component_${name} PRIVATE LINKER:--no-undefined)
endforeach()

if(NOT TARGET varve_tool OR NOT TARGET varve_python)
  return()
endif()
set(products_directory "${CMAKE_CURRENT_BINARY_DIR}/products")
foreach(product ${varve_products})
  varve_add_program(product_${product} ${product})
  set_target_properties(product_${product} PROPERTIES
                        RUNTIME_OUTPUT_DIRECTORY "${products_directory}/${product}")
  varve_add_python_module(product_${product}_python "${products_directory}/${product}" ${product})
  list(APPEND scripts_of_products_need product_${product} product_${product}_python)
endforeach()
varve_python_cases(products products/products_test.py)
