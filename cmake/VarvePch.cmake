# SPDX-License-Identifier: MIT OR Apache-2.0
# Precompiled headers of the standard library, which every batch would otherwise read again. The tests
# have their own (VarveTestProgram.cmake). Sources still include what they use.
option(VARVE_PCH "Precompile the standard headers" ON)
if(VARVE_PCH AND CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  # With timestamps in it, a precompiled header differs in each clone and defeats the compiler cache.
  target_compile_options(varve_settings INTERFACE
    "$<$<COMPILE_LANGUAGE:CXX>:SHELL:-Xclang -fno-pch-timestamp>")
endif()

set(varve_standard_headers <algorithm> <array> <chrono> <condition_variable> <cstdint> <deque>
    <expected> <filesystem> <format> <functional> <map> <memory> <mutex> <optional> <ranges> <set>
    <span> <string> <string_view> <thread> <unordered_map> <unordered_set> <variant> <vector>)

# Precompiles the standard headers, and any further ones given, for one target.
function(varve_precompile target)
  if(VARVE_PCH)
    target_precompile_headers(${target} PRIVATE ${varve_standard_headers} ${ARGN})
  endif()
endfunction()
