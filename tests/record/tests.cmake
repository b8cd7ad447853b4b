# SPDX-License-Identifier: MIT OR Apache-2.0
if(VARVE_PYTHON AND TARGET varve_tool)
  foreach(name history import index refetch salvaged)
    varve_python_cases(record.${name} record/${name}_test.py)
  endforeach()
endif()
