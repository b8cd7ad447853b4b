# SPDX-License-Identifier: MIT OR Apache-2.0
if(Python_EXECUTABLE AND TARGET varve_tool)
  varve_python_cases(accounts accounts/app_history_test.py)
  varve_python_cases(accounts accounts/listing_test.py)
  varve_python_cases(accounts accounts/repair_test.py)
  varve_python_cases(accounts accounts/status_test.py)
  varve_python_cases(accounts.authors accounts/authors_test.py)
endif()
