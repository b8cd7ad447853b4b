# SPDX-License-Identifier: MIT OR Apache-2.0
if(Python_EXECUTABLE AND TARGET varve_tool)
  varve_python_cases(feed.program feed/program_test.py)
  varve_python_cases(feed.app feed/app_test.py)
  varve_python_cases(feed.folder feed/folder_test.py)
  varve_python_cases(feed.earlier feed/earlier_test.py ONE_ENTRY)
  varve_python_cases(feed.reconcile feed/reconcile_test.py ONE_ENTRY)
  varve_python_cases(feed.changes feed/changes_test.py)
  varve_python_cases(feed.labels feed/labels_test.py)
  # The cases that it shares with the test of a real labeler.
  add_test(NAME feed.labels.any_labeler
           COMMAND "${Python_EXECUTABLE}" -B "${PROJECT_SOURCE_DIR}/tests/feed/labels_test.py"
                   -k test_it_follows_labels)
  set_tests_properties(feed.labels.any_labeler PROPERTIES TIMEOUT 600
                       FAIL_REGULAR_EXPRESSION "Ran 0 tests" ENVIRONMENT "VARVE=$<TARGET_FILE:varve_tool>")
  varve_python_cases(feed.validation feed/validation_test.py)
  varve_python_cases(feed.incomplete_archive feed/incomplete_archive_test.py)
  varve_python_cases(feed.evolution feed/evolution_test.py)
  varve_python_cases(feed.deployment feed/deployment_test.py)
  varve_python_cases(feed.lexicon_history feed/lexicon_history_test.py)
  # Its many types take too long under the sanitizers, where Teal's history stands for them.
  set_tests_properties(feed.lexicon_history.tangled PROPERTIES TIMEOUT 1800)
  if(VARVE_SANITIZE)
    set_tests_properties(feed.lexicon_history.tangled PROPERTIES DISABLED ON)
  endif()
  varve_python_cases(feed.history feed/history_test.py)
  varve_python_cases(feed.messages feed/messages_test.py ONE_ENTRY)
  varve_python_cases(feed.frontpage feed/frontpage_test.py)
  add_test(NAME feed.postgres_life
           COMMAND "${Python_EXECUTABLE}" -B "${PROJECT_SOURCE_DIR}/tests/life/with_postgres.py"
                   $<TARGET_FILE:test_life> "FeedLife.*Postgres")
  set_tests_properties(feed.postgres_life PROPERTIES
                       SKIP_REGULAR_EXPRESSION "PostgreSQL is not installed")
endif()
