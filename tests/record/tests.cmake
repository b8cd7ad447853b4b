# SPDX-License-Identifier: MIT OR Apache-2.0
if(Python_EXECUTABLE AND TARGET varve_tool)
  foreach(name endurance import index rebuilt salvaged)
    varve_python_cases(record.${name} record/${name}_test.py)
  endforeach()
  foreach(name failover history record refetch unattended)
    varve_python_cases(record.${name} record/${name}_test.py ONE_ENTRY)
  endforeach()
endif()
