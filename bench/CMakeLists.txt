# SPDX-License-Identifier: MIT OR Apache-2.0
# One benchmark program a file, named bench_<name>.
file(GLOB programs CONFIGURE_DEPENDS *.cpp)
foreach(source ${programs})
  get_filename_component(name "${source}" NAME_WE)
  add_executable(bench_${name} ${source})
  target_include_directories(bench_${name} PRIVATE "${PROJECT_SOURCE_DIR}"
                             "${PROJECT_SOURCE_DIR}/src")
  target_link_libraries(bench_${name} PRIVATE varve varve_settings)
endforeach()
target_link_libraries(bench_explorer PRIVATE varve_serve)
target_link_libraries(bench_serve PRIVATE varve_serve)
target_link_libraries(bench_record PRIVATE varve_serve)
target_compile_definitions(bench_record PRIVATE VARVE_BENCH_TOOL="$<TARGET_FILE:varve_tool>")
add_dependencies(bench_record varve_tool)
# The peer that kladde is measured beside; SQLite comes with Varve.
find_library(VARVE_LMDB lmdb REQUIRED)
target_link_libraries(bench_kladde PRIVATE ${VARVE_LMDB} PkgConfig::VARVE_SQLITE)
target_link_libraries(bench_kladde_map PRIVATE ${VARVE_LMDB} PkgConfig::VARVE_SQLITE)
# The peers of the arena journal. Linked by name: both come without RTTI, which matters only to
# those who derive from their classes.
find_library(VARVE_ROCKSDB rocksdb REQUIRED)
find_library(VARVE_LEVELDB leveldb REQUIRED)
target_link_libraries(bench_arena PRIVATE ${VARVE_ROCKSDB} ${VARVE_LEVELDB} ${VARVE_LMDB}
                      PkgConfig::VARVE_LZ4 PkgConfig::VARVE_SQLITE)
