# SPDX-License-Identifier: MIT OR Apache-2.0
# The simulated file system and the crash enumeration, for tests and fuzz targets.
file(GLOB sources CONFIGURE_DEPENDS *.cpp)
list(FILTER sources EXCLUDE REGEX "_test\\.cpp$")
set(varve_sim_sources ${sources} PARENT_SCOPE)
add_library(varve_sim STATIC ${sources})
target_include_directories(varve_sim PUBLIC "${PROJECT_SOURCE_DIR}" "${PROJECT_SOURCE_DIR}/src")
target_link_libraries(varve_sim PUBLIC varve PRIVATE varve_settings)
add_library(assertions_on OBJECT ../assertions_on.cpp)
target_link_libraries(varve_sim INTERFACE $<TARGET_OBJECTS:assertions_on>)
add_dependencies(varve_sim assertions_on)
varve_precompile(varve_sim)
varve_batch(varve_sim)
