# SPDX-License-Identifier: MIT OR Apache-2.0
# What `cmake --install` puts where. Component Runtime: the program, its manual pages and completions,
# the shared library. Component Development: headers, static library, CMake package, pkg-config.
include(CMakePackageConfigHelpers)

set(varve_config_dir "${CMAKE_INSTALL_LIBDIR}/cmake/varve")
set(varve_component_targets ${varve_components} c)
list(REMOVE_ITEM varve_component_targets varve)
if(TARGET varve_log_c)
  list(APPEND varve_component_targets log_c)
endif()
list(TRANSFORM varve_component_targets PREPEND varve_)

# Sets `out` to the names of the libraries that a program links with the given modules.
function(varve_linked_libraries out)
  varve_libraries_of(names ${ARGN})
  list(REMOVE_ITEM names ${varve_header_libraries})
  set(${out} ${names} PARENT_SCOPE)
endfunction()
# Sets `out` to those of them that pkg-config knows, as it calls them.
function(varve_pc_modules_of out)
  varve_linked_libraries(names ${ARGN})
  set(modules "")
  foreach(name ${names})
    list(APPEND modules ${varve_${name}_module})
  endforeach()
  list(JOIN modules " " modules)
  set(${out} "${modules}" PARENT_SCOPE)
endfunction()

# For the package: what each component needs, and what its format needs beyond that.
set(varve_installed_components ${varve_components} c)
varve_linked_libraries(varve_all_needs ${varve_library_modules})
set(varve_package_facts "set(varve_all_needs ${varve_all_needs})\n")
foreach(name ${varve_components})
  varve_linked_libraries(needs ${varve_component_${name}})
  string(APPEND varve_package_facts "set(varve_${name}_needs ${needs})\n")
endforeach()
foreach(product ${varve_products})
  set(format ${varve_${product}_format})
  if(format IN_LIST varve_components AND product IN_LIST varve_light_components)
    string(APPEND varve_package_facts "set(varve_${product}_may_need \${varve_${format}_needs})\n")
  elseif(format IN_LIST varve_components)
    list(APPEND varve_installed_components ${product})
    string(APPEND varve_package_facts "set(varve_${product}_needs \${varve_${format}_needs})\n")
  endif()
endforeach()
list(JOIN varve_installed_components " " varve_installed_components)
varve_pc_modules_of(varve_pc_modules ${varve_library_modules})
varve_pc_modules_of(varve_pc_log_modules ${varve_component_log})
if("cctz" IN_LIST varve_all_needs)
  get_filename_component(varve_cctz_directory "${VARVE_CCTZ}" DIRECTORY)
  string(APPEND varve_package_facts "set(varve_cctz_hint \"${varve_cctz_directory}\")\n")
  set(varve_pc_cctz " -lcctz")
endif()
# The library files that Varve is compiled with, a shared one under its SONAME. A target that a
# parent project builds has no such file, and the installed package looks for its package instead.
foreach(name crypto simdjson)
  if(NOT name IN_LIST varve_all_needs)
    continue()
  endif()
  get_target_property(target ${varve_${name}_target} INTERFACE_LINK_LIBRARIES)
  get_target_property(is_imported ${target} IMPORTED)
  get_target_property(type ${target} TYPE)
  if(is_imported AND NOT type STREQUAL "INTERFACE_LIBRARY")
    string(TOUPPER "${CMAKE_BUILD_TYPE}" configuration)
    get_target_property(file ${target} LOCATION_${configuration})
    string(REGEX REPLACE "(\\.so\\.[0-9]+)[.0-9]*$" "\\1" versioned "${file}")
    if(EXISTS "${versioned}")
      set(file "${versioned}")
    endif()
    string(APPEND varve_package_facts "set(varve_${name}_file \"${file}\")\n")
  endif()
endforeach()
install(TARGETS varve varve_hidden varve_reflection ${varve_component_targets} EXPORT varve_targets
        ARCHIVE DESTINATION "${CMAKE_INSTALL_LIBDIR}" COMPONENT Development)
if(VARVE_BUILD_SHARED)
  install(TARGETS varve_shared EXPORT varve_targets
          LIBRARY DESTINATION "${CMAKE_INSTALL_LIBDIR}" COMPONENT Runtime
          NAMELINK_COMPONENT Development)
endif()
install(DIRECTORY "${PROJECT_SOURCE_DIR}/include/varve"
        DESTINATION "${CMAKE_INSTALL_INCLUDEDIR}" COMPONENT Development)
install(FILES "${PROJECT_SOURCE_DIR}/include/varve.h"
        DESTINATION "${CMAKE_INSTALL_INCLUDEDIR}" COMPONENT Development)
install(EXPORT varve_targets NAMESPACE varve:: FILE varve-targets.cmake
        DESTINATION "${varve_config_dir}" COMPONENT Development)
configure_package_config_file("${PROJECT_SOURCE_DIR}/cmake/varve-config.cmake.in"
                              "${PROJECT_BINARY_DIR}/varve-config.cmake"
                              INSTALL_DESTINATION "${varve_config_dir}")
write_basic_package_version_file("${PROJECT_BINARY_DIR}/varve-config-version.cmake"
                                 COMPATIBILITY SameMinorVersion)
install(FILES "${PROJECT_BINARY_DIR}/varve-config.cmake"
              "${PROJECT_BINARY_DIR}/varve-config-version.cmake"
              "${PROJECT_SOURCE_DIR}/cmake/VarveLibraries.cmake"
              "${PROJECT_SOURCE_DIR}/cmake/varve-hidden.map"
        DESTINATION "${varve_config_dir}" COMPONENT Development)
# For varve-log.pc, which cannot have the linker options by which the CMake targets do the same.
if(TARGET varve_log)
  varve_closure(varve_log_modules ${varve_component_log})
  if("c" IN_LIST varve_library_modules)  # varve_version() needs no further library
    list(APPEND varve_log_modules c)
  endif()
  varve_objects_of(varve_log_objects ${varve_log_modules})
  separate_arguments(varve_link NATIVE_COMMAND "${CMAKE_CXX_COMPILER_ARG1} ${CMAKE_CXX_FLAGS}")
  set(varve_log_file "${PROJECT_BINARY_DIR}/src/libvarve-log.a")
  add_custom_command(OUTPUT "${varve_log_file}"
    COMMAND "${CMAKE_COMMAND}" "-DOUTPUT=${varve_log_file}" "-DOBJECTS=${varve_log_objects}"
            "-DAR=${CMAKE_AR}" "-DLINK=${CMAKE_CXX_COMPILER};${varve_link}"
            -P "${PROJECT_SOURCE_DIR}/cmake/HideSymbols.cmake"
    DEPENDS ${varve_log_objects} "${PROJECT_SOURCE_DIR}/cmake/HideSymbols.cmake" VERBATIM)
  add_custom_target(varve_log_hidden ALL DEPENDS "${varve_log_file}")
  list(TRANSFORM varve_log_modules PREPEND varve.)
  add_dependencies(varve_log_hidden ${varve_log_modules})
  add_dependencies(varve varve_log_hidden)  # whoever has built only libvarve.a can install
  install(FILES "${varve_log_file}" DESTINATION "${CMAKE_INSTALL_LIBDIR}" COMPONENT Development)
endif()
# From the .pc file's own folder, so that the tree may be installed or moved anywhere.
file(RELATIVE_PATH varve_pc_to_prefix "/${CMAKE_INSTALL_LIBDIR}/pkgconfig" "/")
# pkg-config prefers this name, so PKG_CONFIG_PATH can name the build directory.
set(varve_pc_libdir "${PROJECT_BINARY_DIR}/src")
set(varve_pc_includedir "${PROJECT_SOURCE_DIR}/include")
set(varve_pc_library varve)
if(VARVE_BUILD_SHARED)  # a program would not find the shared library in the build directory
  set(varve_pc_library ":libvarve.a")
endif()
configure_file("${PROJECT_SOURCE_DIR}/cmake/varve.pc.in"
               "${PROJECT_BINARY_DIR}/varve-uninstalled.pc" @ONLY)
if(TARGET varve_log)
  configure_file("${PROJECT_SOURCE_DIR}/cmake/varve-log.pc.in"
                 "${PROJECT_BINARY_DIR}/varve-log-uninstalled.pc" @ONLY)
endif()
set(varve_pc_libdir "\${prefix}/${CMAKE_INSTALL_LIBDIR}")
set(varve_pc_includedir "\${prefix}/${CMAKE_INSTALL_INCLUDEDIR}")
set(varve_pc_library varve)
# With only the static library, every link needs the dependencies, also without --static.
if(VARVE_BUILD_SHARED)
  set(varve_pc_scope ".private")
  set(varve_pc_more_libs "\nLibs.private:")
endif()
configure_file("${PROJECT_SOURCE_DIR}/cmake/varve.pc.in" "${PROJECT_BINARY_DIR}/varve.pc" @ONLY)
install(FILES "${PROJECT_BINARY_DIR}/varve.pc"
        DESTINATION "${CMAKE_INSTALL_LIBDIR}/pkgconfig" COMPONENT Development)
if(TARGET varve_log)
  configure_file("${PROJECT_SOURCE_DIR}/cmake/varve-log.pc.in" "${PROJECT_BINARY_DIR}/varve-log.pc" @ONLY)
  install(FILES "${PROJECT_BINARY_DIR}/varve-log.pc"
          DESTINATION "${CMAKE_INSTALL_LIBDIR}/pkgconfig" COMPONENT Development)
endif()
set(varve_doc_dir "${CMAKE_INSTALL_DATADIR}/doc")
install(FILES "${PROJECT_SOURCE_DIR}/LICENSE-MIT" "${PROJECT_SOURCE_DIR}/LICENSE-APACHE"
              "${PROJECT_SOURCE_DIR}/README.md" "${PROJECT_SOURCE_DIR}/CHANGELOG.md"
              "${PROJECT_SOURCE_DIR}/CONTRIBUTING.md" "${PROJECT_SOURCE_DIR}/SECURITY.md"
        DESTINATION "${varve_doc_dir}/varve" COMPONENT Runtime)
# The manual, which the help cites as docs/PAGE, and the files to which it links.
install(DIRECTORY "${PROJECT_SOURCE_DIR}/docs" "${PROJECT_SOURCE_DIR}/examples"
        DESTINATION "${varve_doc_dir}/varve"
        COMPONENT Runtime PATTERN site EXCLUDE PATTERN CMakeLists.txt EXCLUDE)
install(FILES "${PROJECT_SOURCE_DIR}/bench/README.md" DESTINATION "${varve_doc_dir}/varve/bench"
        COMPONENT Runtime)
install(FILES "${PROJECT_SOURCE_DIR}/LICENSE-MIT" "${PROJECT_SOURCE_DIR}/LICENSE-APACHE"
        DESTINATION "${varve_doc_dir}/libvarve-dev" COMPONENT Development)

if(VARVE_BUILD_TOOL)
  install(TARGETS varve_tool RUNTIME DESTINATION "${CMAKE_INSTALL_BINDIR}" COMPONENT Runtime)
  cmake_path(APPEND CMAKE_INSTALL_BINDIR ../lib/varve OUTPUT_VARIABLE varve_private_dir)
  cmake_path(NORMAL_PATH varve_private_dir)
  varve_install_duckdb("${varve_private_dir}" Runtime)
endif()
# The program prints its pages itself, so that they are made where it can run.
if(VARVE_BUILD_TOOL AND NOT CMAKE_CROSSCOMPILING)
  set(varve_pages "${PROJECT_BINARY_DIR}/pages")
  add_custom_command(OUTPUT "${varve_pages}.stamp"
    COMMAND "${CMAKE_COMMAND}" -D "TOOL=$<TARGET_FILE:varve_tool>" -D "OUT=${varve_pages}"
            -P "${PROJECT_SOURCE_DIR}/cmake/VarvePages.cmake"
    COMMAND "${CMAKE_COMMAND}" -E touch "${varve_pages}.stamp"
    DEPENDS varve_tool "${PROJECT_SOURCE_DIR}/cmake/VarvePages.cmake" VERBATIM)
  add_custom_target(varve_pages ALL DEPENDS "${varve_pages}.stamp")
  install(DIRECTORY "${varve_pages}/man1" DESTINATION "${CMAKE_INSTALL_MANDIR}" COMPONENT Runtime)
  install(FILES "${varve_pages}/completions/varve"
          DESTINATION "${CMAKE_INSTALL_DATADIR}/bash-completion/completions" COMPONENT Runtime)
  install(FILES "${varve_pages}/completions/varve.fish"
          DESTINATION "${CMAKE_INSTALL_DATADIR}/fish/vendor_completions.d" COMPONENT Runtime)
  # Debian's zsh looks for those of packages in another folder than for local ones.
  install(CODE "set(varve_zsh site-functions)
    if(CMAKE_INSTALL_PREFIX MATCHES \"/usr$\")
      set(varve_zsh vendor-completions)
    endif()" COMPONENT Runtime)
  install(FILES "${varve_pages}/completions/_varve"
          DESTINATION "${CMAKE_INSTALL_DATADIR}/zsh/\${varve_zsh}" COMPONENT Runtime)
endif()
