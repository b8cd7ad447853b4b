# SPDX-License-Identifier: MIT OR Apache-2.0
# The folders mirror src/. A test program, test_<folder>, takes one of them with its sub-folders and
# those listed in also_in_<folder>; each test case is a ctest entry of its own.
find_package(GTest REQUIRED)
include(GoogleTest)

# Tests that read the shared specification data find it through VARVE_SHARED_DIR, or beside the
# source tree; where it is absent they read generated stand-ins, or say that they were skipped.
set(VARVE_SHARED_DIR "${PROJECT_SOURCE_DIR}/../shared" CACHE PATH "Shared specs and fixtures")
find_package(Python 3.15 REQUIRED COMPONENTS Interpreter)
set(stand_ins "${CMAKE_CURRENT_BINARY_DIR}/stand-ins")
file(GLOB oracles CONFIGURE_DEPENDS oracle/*.py)
add_custom_command(OUTPUT "${stand_ins}.stamp"
  COMMAND "${Python_EXECUTABLE}" -B "${CMAKE_CURRENT_SOURCE_DIR}/oracle/stand_ins.py" "${stand_ins}"
  COMMAND "${CMAKE_COMMAND}" -E touch "${stand_ins}.stamp"
  DEPENDS ${oracles} VERBATIM)
add_custom_target(stand_ins DEPENDS "${stand_ins}.stamp")

# The program as the tests start it. CMake puts the emulator only before the test programs.
set(test_tool "${PROJECT_BINARY_DIR}/tools/varve/varve")
if(CMAKE_CROSSCOMPILING_EMULATOR)
  list(JOIN CMAKE_CROSSCOMPILING_EMULATOR "' '" emulator)
  file(GENERATE OUTPUT "${test_tool}-emulated"
       CONTENT "#!/bin/sh\nexec '${emulator}' '${test_tool}' \"$@\"\n"
       FILE_PERMISSIONS OWNER_READ OWNER_WRITE OWNER_EXECUTE WORLD_READ WORLD_EXECUTE)
  string(APPEND test_tool -emulated)
endif()

# What every test program is compiled with. The definitions are the same for all of them, so that
# they can share one precompiled header.
add_library(test_settings INTERFACE)
target_include_directories(test_settings INTERFACE
  "${PROJECT_SOURCE_DIR}" "${PROJECT_SOURCE_DIR}/src")
target_link_libraries(test_settings INTERFACE varve_sim varve_settings GTest::gmock GTest::gtest_main)
target_compile_definitions(test_settings INTERFACE
  VARVE_TEST_SHARED_DIR="${VARVE_SHARED_DIR}"
  VARVE_TEST_STAND_INS_DIR="${stand_ins}"
  VARVE_TEST_SOURCE_DIR="${PROJECT_SOURCE_DIR}"
  VARVE_TEST_TOOL="$<IF:$<TARGET_EXISTS:varve_tool>,${test_tool},>")
include(VarveTestProgram)

# For ThreadSanitizer: keeps the helpers, and the test files that start threads, set their number or
# run a server. Of the program's tests, only `append` has threads that the others do not reach.
option(VARVE_THREADED_TESTS_ONLY "Compile only the tests of threaded code" OFF)
function(varve_keep_threaded_tests list)
  set(kept)
  foreach(source ${${list}})
    file(STRINGS "${source}" threaded LIMIT_COUNT 1
         REGEX "std::(j?thread|async)|threads|RowStream|ViewPool|ArchiveServer|Live")
    if(source MATCHES "/tests/cli/" AND NOT source MATCHES "/append_pipeline_test")
      set(threaded "")
    endif()
    if(NOT threaded STREQUAL "" OR NOT source MATCHES "_test\\.cpp$")
      list(APPEND kept "${source}")
    endif()
  endforeach()
  set(${list} ${kept} PARENT_SCOPE)
endfunction()

# All that `scripts/checks/races --quick` compiles besides the program: one file per kind of thread.
if(VARVE_THREADED_TESTS_ONLY AND TARGET varve_tool)
  varve_test_program(test_races
    base/pipeline_test.cpp io/group_commit_test.cpp store/row_stream_test.cpp
    store/view_pool_test.cpp arena/write/compaction_live_test.cpp
    arena/write/plain_log_live_test.cpp arena/write/plain_log_sync_test.cpp
    kladde/read/ahead_test.cpp
    tay/queue/live_compaction_test.cpp
    tay/queue/job_store_test.cpp serve/stream_live_test.cpp cli/append_pipeline_test.cpp
    cli/fake_format.cpp process/exports_test.cpp process/failing_allocations.cpp)
  target_link_libraries(test_races PRIVATE varve_serve varve_cli)
  add_dependencies(test_races varve_tool)
endif()

set(also_in_io sim)
set(also_in_model engine)
set(also_in_damage repair)
set(also_in_store backup encoders exports query)
set(also_in_serve http remote mirror record accounts feed explorer)
foreach(folder base io model jss tay arena kladde store cli exhaustive damage metamorphic docs serve
               database process life)
  set(patterns ${folder} ${also_in_${folder}})
  list(TRANSFORM patterns APPEND "/*.cpp")
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${patterns})
  list(REMOVE_ITEM sources ${varve_sim_sources})
  if(folder STREQUAL "process")
    list(APPEND sources "${CMAKE_CURRENT_SOURCE_DIR}/remote/archive_server.cpp")
  endif()
  if(VARVE_THREADED_TESTS_ONLY)
    varve_keep_threaded_tests(sources)
  endif()
  if(NOT sources OR (folder MATCHES "^(database|serve|life)$" AND NOT TARGET varve_serve))
    continue()
  endif()
  set(target test_${folder})
  varve_test_program(${target} ${sources})
  if(NOT folder STREQUAL "life")  # each life is a large file, and is worked on alone
    varve_batch(${target} LARGE)
  endif()
  if(NOT CMAKE_CXX_FLAGS MATCHES "-O0")
    target_link_options(${target} PRIVATE "${varve_library_first}")
  endif()
  if(folder MATCHES "^(database|serve|life)$")
    target_link_libraries(${target} PRIVATE varve_serve)
  endif()
  if(folder MATCHES "^(cli|life)$" AND TARGET varve_cli)
    target_link_libraries(${target} PRIVATE varve_cli)
  endif()
  if(TARGET varve_tool)
    add_dependencies(${target} varve_tool)
  endif()
  if(folder STREQUAL "cli" AND TARGET varve_sqlite)
    add_dependencies(${target} varve_sqlite)
  endif()
  if(folder STREQUAL "tay")
    target_compile_definitions(${target} PRIVATE
      VARVE_TEST_WORKER="$<$<BOOL:${VARVE_BUILD_EXAMPLES}>:${PROJECT_BINARY_DIR}/examples/example_tay_worker>")
    if(VARVE_BUILD_EXAMPLES)
      add_dependencies(${target} example_tay_worker)
    endif()
  endif()
  gtest_discover_tests(${target} DISCOVERY_MODE PRE_TEST TEST_PREFIX "${folder}."
                       DISCOVERY_TIMEOUT 60 PROPERTIES TIMEOUT 600)
  foreach(member ${folder} ${also_in_${folder}})
    set(program_of_${member} ${target})
  endforeach()
  string(APPEND labelling "varve_label(\"${folder};${also_in_${folder}}\" \${${target}_TESTS})\n")
endforeach()

# The crash enumerations again, at their small size, on a simulated file system without rename flags
# and fallocate (nfs) and also without hard links (fuse).
function(varve_test_on_mount folder mount filter)
  add_test(NAME ${folder}.on_${mount} COMMAND test_${folder} --gtest_filter=${filter})
  set_tests_properties(${folder}.on_${mount} PROPERTIES TIMEOUT 600
                       ENVIRONMENT "VARVE_TEST_MOUNT=${mount};VARVE_TEST_SMALL=1")
endfunction()
varve_test_on_mount(arena nfs "*Crashes.*:ArenaBackupOfAll.*")
varve_test_on_mount(kladde nfs "FlushInterruption.AnySubset*:FailingSync.*")
varve_test_on_mount(tay nfs "Crashes.*")
varve_test_on_mount(jss nfs "JssCrashes.*")
varve_test_on_mount(store nfs "Init.*")
varve_test_on_mount(store fuse "Init.*")

# Each public header compiles alone. The check tools:headers builds this target.
file(GLOB public_headers CONFIGURE_DEPENDS RELATIVE "${PROJECT_SOURCE_DIR}/include"
     "${PROJECT_SOURCE_DIR}/include/varve/*.hpp")
set(header_sources)
foreach(header ${public_headers})
  string(MAKE_C_IDENTIFIER "${header}" name)
  set(source "${CMAKE_CURRENT_BINARY_DIR}/headers/${name}.cpp")
  file(CONFIGURE OUTPUT "${source}" CONTENT "#include <${header}>  // IWYU pragma: keep\n")
  list(APPEND header_sources "${source}")
endforeach()
add_library(header_check OBJECT EXCLUDE_FROM_ALL ${header_sources})
target_link_libraries(header_check PRIVATE varve varve_settings)

# The habits of the house: who may include whom, line lengths, licence lines.
add_subdirectory(capi)
add_test(NAME lint.tree COMMAND "${Python_EXECUTABLE}" "${CMAKE_CURRENT_SOURCE_DIR}/lint/check_tree.py"
         "${PROJECT_SOURCE_DIR}")

add_test(NAME lint.damage_kinds
         COMMAND "${Python_EXECUTABLE}" "${CMAKE_CURRENT_SOURCE_DIR}/damage/check_kinds.py"
                 "${PROJECT_SOURCE_DIR}")
# Every mutant of the catalogue still applies. Running them is `scripts/mutants`.
add_test(NAME lint.mutants COMMAND "${Python_EXECUTABLE}" -B "${PROJECT_SOURCE_DIR}/scripts/mutants" --check)

# Lets the cases of a long unittest script wait concurrently. Each is a ctest entry of its own. With
# ONE_ENTRY, which suits a script that mostly waits, run_cases.py runs them instead.
function(varve_python_cases prefix script)
  set(script "${CMAKE_CURRENT_SOURCE_DIR}/${script}")
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${script}")
  file(STRINGS "${script}" cases REGEX "^    def test_")
  list(TRANSFORM cases REPLACE "^    def test_([A-Za-z0-9_]+).*" "\\1")
  list(REMOVE_DUPLICATES cases)
  set(environment "VARVE=$<TARGET_FILE:varve_tool>;VARVE_SHARED_DIR=${VARVE_SHARED_DIR}")
  if("ONE_ENTRY" IN_LIST ARGN)
    add_test(NAME ${prefix}
             COMMAND "${Python_EXECUTABLE}" -B "${CMAKE_CURRENT_SOURCE_DIR}/run_cases.py" "${script}" ${cases})
    set_tests_properties(${prefix} PROPERTIES TIMEOUT 900 ENVIRONMENT "${environment}")
    return()
  endif()
  foreach(case ${cases})
    add_test(NAME ${prefix}.${case} COMMAND "${Python_EXECUTABLE}" -B "${script}" -k "*.test_${case}")
    set_tests_properties(${prefix}.${case} PROPERTIES TIMEOUT 600 FAIL_REGULAR_EXPRESSION "Ran 0 tests"
      ENVIRONMENT "${environment}")
  endforeach()
endfunction()

if(TARGET varve_tool)
  add_test(NAME docs.cookbook
           COMMAND "${Python_EXECUTABLE}" -B "${CMAKE_CURRENT_SOURCE_DIR}/docs/cookbook.py"
                   $<TARGET_FILE:varve_tool> "${PROJECT_SOURCE_DIR}")
  add_test(NAME serve.curl
           COMMAND "${Python_EXECUTABLE}" -B "${CMAKE_CURRENT_SOURCE_DIR}/serve/curl.py"
                   $<TARGET_FILE:varve_tool>)
  add_test(NAME queue.server
           COMMAND "${Python_EXECUTABLE}" -B "${CMAKE_CURRENT_SOURCE_DIR}/queue/test_server.py")
  set_tests_properties(queue.server PROPERTIES ENVIRONMENT "VARVE=$<TARGET_FILE:varve_tool>")
  varve_python_cases(queue.deploy queue/test_deploy.py)
  varve_python_cases(queue.http queue/test_http.py ONE_ENTRY)
  varve_python_cases(queue.wheel queue/test_wheel.py ONE_ENTRY)
  foreach(name drill service)
    add_test(NAME repair.${name}
             COMMAND "${Python_EXECUTABLE}" -B "${CMAKE_CURRENT_SOURCE_DIR}/repair/${name}_test.py")
    set_tests_properties(repair.${name} PROPERTIES ENVIRONMENT "VARVE=$<TARGET_FILE:varve_tool>")
  endforeach()
  foreach(name backup damage directory golden jetstream mutations turns)
    add_test(NAME engines.${name}
             COMMAND "${Python_EXECUTABLE}" -B "${CMAKE_CURRENT_SOURCE_DIR}/engines/${name}_test.py")
    set_tests_properties(engines.${name} PROPERTIES TIMEOUT 900 SKIP_RETURN_CODE 77
      ENVIRONMENT "VARVE=$<TARGET_FILE:varve_tool>;VARVE_SHARED_DIR=${VARVE_SHARED_DIR}")
  endforeach()
  add_test(NAME remote.bucket_access
           COMMAND "${Python_EXECUTABLE}" -B "${CMAKE_CURRENT_SOURCE_DIR}/remote/bucket_access.py"
                   $<TARGET_FILE:varve_tool>)
  add_test(NAME remote.buckets
           COMMAND "${Python_EXECUTABLE}" -B "${CMAKE_CURRENT_SOURCE_DIR}/remote/buckets.py"
                   $<TARGET_FILE:varve_tool>)
  set_tests_properties(docs.cookbook serve.curl remote.buckets PROPERTIES SKIP_RETURN_CODE 77)
endif()

# The C and C++ blocks of the manual, all in one program (docs/README.md).
set(guide_dir "${CMAKE_CURRENT_BINARY_DIR}/guide")
file(MAKE_DIRECTORY "${guide_dir}")
file(GLOB guide_pages CONFIGURE_DEPENDS ../*.md ../docs/*.md ../docs/*/*.md
     ../bindings/*/README.md)
add_custom_command(OUTPUT "${guide_dir}/guide.cpp" "${guide_dir}/guide.c"
  COMMAND "${Python_EXECUTABLE}" -B "${CMAKE_CURRENT_SOURCE_DIR}/docs/programs.py" "${guide_dir}"
  DEPENDS ${guide_pages} docs/programs.py docs/pages.py VERBATIM)
add_executable(test_guide "${guide_dir}/guide.cpp" "${guide_dir}/guide.c")
set_target_properties(test_guide PROPERTIES C_STANDARD 11 C_STANDARD_REQUIRED ON)
target_link_libraries(test_guide PRIVATE varve)
target_compile_options(test_guide PRIVATE -O0 -Wall -Wextra -Werror)
if(VARVE_SANITIZE)
  target_link_options(test_guide PRIVATE -fsanitize=${VARVE_SANITIZE})
endif()
if(TARGET varve_tool)
  set(example_options --guide $<TARGET_FILE:test_guide>)
  if(TARGET varve_python)
    list(APPEND example_options --path "${PROJECT_BINARY_DIR}/bindings/python")
  endif()
  if(TARGET varve_sqlite AND NOT VARVE_SANITIZE)
    list(APPEND example_options --path $<TARGET_FILE_DIR:varve_sqlite>)
  endif()
  function(varve_docs_test name)
    add_test(NAME docs.${name}
             COMMAND "${Python_EXECUTABLE}" -B "${CMAKE_CURRENT_SOURCE_DIR}/docs/${name}.py"
                     $<TARGET_FILE:varve_tool> ${ARGN})
  endfunction()
  varve_docs_test(examples ${example_options})
  varve_docs_test(check_pages)
  varve_docs_test(reference --check)
  varve_docs_test(runner_test)
  varve_docs_test(services_test)
endif()

# Misuse that must not compile does not.
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  add_test(NAME compile_fail.misuse
           COMMAND "${Python_EXECUTABLE}" "${CMAKE_CURRENT_SOURCE_DIR}/compile_fail/run.py"
                   "${CMAKE_CXX_COMPILER}" "${PROJECT_SOURCE_DIR}/include")
  add_test(NAME compile_fail.strict_host
           COMMAND "${Python_EXECUTABLE}" "${CMAKE_CURRENT_SOURCE_DIR}/compile_fail/strict_host.py"
                   "${CMAKE_CXX_COMPILER}" "${PROJECT_SOURCE_DIR}/include")
  add_test(NAME compile_fail.old_standard
           COMMAND "${Python_EXECUTABLE}" "${CMAKE_CURRENT_SOURCE_DIR}/compile_fail/old_standard.py"
                   "${CMAKE_CXX_COMPILER}" "${PROJECT_SOURCE_DIR}/include")
endif()

# The examples do what their first lines say.
if(TARGET varve_tool AND VARVE_BUILD_EXAMPLES)
  add_test(NAME examples.run
           COMMAND "${Python_EXECUTABLE}" "${CMAKE_CURRENT_SOURCE_DIR}/examples/run.py"
                   $<TARGET_FILE:varve_tool> "${PROJECT_BINARY_DIR}/examples")
endif()

# The Python package. tests/python/consumers/run checks its wheel with the libraries that read it.
if(TARGET varve_tool AND VARVE_BUILD_PYTHON)
  set(package "${PROJECT_BINARY_DIR}/bindings/python")
  add_test(NAME python.package
           COMMAND "${Python_EXECUTABLE}" -B "${CMAKE_CURRENT_SOURCE_DIR}/python/test_varve.py"
                   $<TARGET_FILE:varve_tool> "${VARVE_WHEEL_DIR}" "${VARVE_SHARED_DIR}")
  add_test(NAME python.tables
           COMMAND "${Python_EXECUTABLE}" -B "${CMAKE_CURRENT_SOURCE_DIR}/python/test_tables.py"
                   $<TARGET_FILE:varve_tool>)
  set_tests_properties(python.tables PROPERTIES
    ENVIRONMENT "PYTHONPATH=${package};VARVE_SHARED_DIR=${VARVE_SHARED_DIR}")
  foreach(name commands complete queries options strict)
    add_test(NAME python.${name}
             COMMAND "${Python_EXECUTABLE}" -B "${CMAKE_CURRENT_SOURCE_DIR}/python/test_${name}.py")
    set_tests_properties(python.${name} PROPERTIES
      ENVIRONMENT "PYTHONPATH=${package};VARVE=$<TARGET_FILE:varve_tool>")
  endforeach()
  set_property(TEST python.complete python.options APPEND PROPERTY
    ENVIRONMENT "VARVE_PRINT_SCAN=$<TARGET_FILE:capi_print_scan>")
  foreach(name process scans jobs follow)
    add_test(NAME python.${name}
             COMMAND "${Python_EXECUTABLE}" -B "${CMAKE_CURRENT_SOURCE_DIR}/python/test_${name}.py")
    set_tests_properties(python.${name} PROPERTIES ENVIRONMENT "PYTHONPATH=${package}")
  endforeach()
endif()

# Exports as other programs take them; tests/handing_on/run needs packages from outside and is no test
# of ctest's.
if(TARGET varve_tool)
  add_test(NAME handing_on.clickhouse_fake
           COMMAND "${Python_EXECUTABLE}" "${CMAKE_CURRENT_SOURCE_DIR}/handing_on/clickhouse_fake.py"
                   $<TARGET_FILE:varve_tool>)
endif()

# The independent Python implementations agree with themselves, with the vectors and, where they are,
# with the shared fixtures.
set(oracle_shared)
if(EXISTS "${VARVE_SHARED_DIR}/fixtures")
  set(oracle_shared --shared "${VARVE_SHARED_DIR}")
endif()
add_test(NAME oracle.selftest
         COMMAND "${Python_EXECUTABLE}" "${CMAKE_CURRENT_SOURCE_DIR}/oracle/selftest.py" --quiet
                 ${oracle_shared})

# A folder can register its own script tests.
file(GLOB registrations CONFIGURE_DEPENDS */tests.cmake)
foreach(registration ${registrations})
  include("${registration}")
endforeach()

# For `scripts/test --quick FOLDER`: the target tests_of_FOLDER, and the label FOLDER. Folders that
# share a program share its tests.
set(scripts_of_docs_need test_guide varve_sqlite varve_python)
set(scripts_of_python_need wheel varve_sqlite capi_print_scan)
set(scripts_of_exports_need varve_python varve_sqlite)
set(scripts_of_repair_need aged_clock aged_embedder varve_python)
get_directory_property(scripts_of_capi_need DIRECTORY capi BUILDSYSTEM_TARGETS)
file(GLOB scripts_of_examples_need ../examples/*.cpp)
list(TRANSFORM scripts_of_examples_need REPLACE ".*/(.*)\\.cpp" "example_\\1")
file(GLOB folders RELATIVE "${CMAKE_CURRENT_SOURCE_DIR}" */*)
list(TRANSFORM folders REPLACE "/.*" "")
list(REMOVE_DUPLICATES folders)
foreach(folder ${folders})
  add_custom_target(tests_of_${folder})
  foreach(needed varve_tool stand_ins ${program_of_${folder}} ${scripts_of_${folder}_need})
    if(TARGET ${needed} OR (VARVE_BUILD_EXAMPLES AND needed MATCHES "^example_"))
      add_dependencies(tests_of_${folder} ${needed})
    endif()
  endforeach()
endforeach()

include(slow.cmake)
get_directory_property(scripts TESTS)
set_property(TEST ${scripts} APPEND PROPERTY ENVIRONMENT VARVE_ASSERTIONS=1)
foreach(script ${scripts})
  string(REGEX MATCH "^[^.]+" folder ${script})
  varve_label(${folder} ${script})
endforeach()
# The cases of a program are known only when ctest starts.
file(WRITE "${CMAKE_CURRENT_BINARY_DIR}/labels.cmake"
     "include(\"${CMAKE_CURRENT_SOURCE_DIR}/slow.cmake\")\n${labelling}")
set_property(DIRECTORY APPEND PROPERTY TEST_INCLUDE_FILES "${CMAKE_CURRENT_BINARY_DIR}/labels.cmake")
