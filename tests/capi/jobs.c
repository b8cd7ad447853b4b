/* SPDX-License-Identifier: MIT OR Apache-2.0
 * The job queue from C11.
 *
 *   capi_jobs EMPTY_DIRECTORY */
#include <string.h>

#include "checks.h"
#include "varve/tay_jobs.h"

static int count_job(void* user, const varve_job* job) {
  *(int*)user += strcmp(job->worker, "mail") == 0;
  return 0;
}

static void check_result(void* user, const char* result_json) {
  *(int*)user += strcmp(result_json, "[1,2]") == 0;
}

static void check_last_error(void* user, const char* message, const char* traceback) {
  *(int*)user += strcmp(message, "not UTF-8: ?") == 0 && *traceback == 0;
}

/* Checks the state of a job that a call returned, and frees it. */
static void check_state(varve_job* job, varve_job_state state) {
  CHECK(job != NULL && job->state == state);
  varve_job_free(job);
}

int main(int argc, char** argv) {
  if (argc != 2) {
    return 64;
  }
  char path[4096];
  snprintf(path, sizeof path, "%s/jobs", argv[1]);
  varve_error* error = NULL;
  varve_job_store* store = NULL;
  varve_job_store* second = NULL;
  varve_job* job = NULL;
  const varve_job_store_options options = {
      .size = sizeof options, .format_version = 2, .retention_minutes = 60};
  check_ok(varve_job_store_create(path, &options, &store, &error), &error, "create");
  CHECK(varve_job_store_open(path, NULL, &second, NULL) == VARVE_LOCKED && second == NULL);

  const varve_job_id id = {{1}};
  const varve_job_definition mail = {
      .size = sizeof mail, .worker = "mail", .args_json = "{\"n\":1}", .max_attempts = 1};
  check_ok(varve_job_insert(store, &id, &mail, NULL, &error), &error, "insert");
  CHECK(varve_job_insert(store, NULL, NULL, &job, NULL) == VARVE_INVALID_ARGUMENT && job == NULL);
  CHECK(varve_job_start_next(store, NULL, 0, NULL, NULL) == VARVE_INVALID_ARGUMENT);
  check_ok(varve_job_start_next(store, NULL, 0, &job, &error), &error, "start");
  if (job == NULL) {
    return 1;
  }
  const uint64_t execution = job->execution;
  CHECK(job->id.bytes[0] == 1 && job->attempt == 1 && strcmp(job->args_json, "{\"n\":1}") == 0);
  check_state(job, VARVE_JOB_EXECUTING);
  uint64_t expired = 1;
  check_ok(varve_job_store_compact(store, &expired, &error), &error, "compact");
  CHECK(expired == 0 && varve_job_store_compaction_error(store, NULL) == VARVE_OK);
  CHECK(varve_job_finish(store, id, execution, 256, NULL, NULL) == VARVE_INVALID_ARGUMENT);
  check_ok(varve_job_finish(store, id, execution, VARVE_JOB_FAILURE, &job, &error), &error, "fail");
  check_state(job, VARVE_JOB_DISCARDED);
  check_ok(varve_job_start_next(store, NULL, 1, &job, &error), &error, "wait");
  CHECK(job == NULL);
  check_ok(varve_job_retry(store, id, &job, &error), &error, "retry");
  check_state(job, VARVE_JOB_AVAILABLE);
  check_ok(varve_job_cancel(store, id, NULL, &error), &error, "cancel");
  check_ok(varve_job_insert(store, NULL, &mail, NULL, &error), &error, "insert with a random id");
  varve_job_store_stop(store);
  check_ok(varve_job_start_next(store, NULL, UINT32_MAX, &job, &error), &error, "stopped");
  CHECK(job == NULL);
  varve_job_store_close(store);

  check_ok(varve_job_store_open(path, NULL, &store, &error), &error, "open");
  check_ok(varve_job_find(store, id, &job, &error), &error, "find");
  check_state(job, VARVE_JOB_CANCELLED);
  uint64_t counts[VARVE_JOB_STATES] = {0};
  check_ok(varve_job_store_counts(store, counts, &error), &error, "counts");
  CHECK(counts[VARVE_JOB_AVAILABLE] == 1 && counts[VARVE_JOB_CANCELLED] == 1);
  int listed = 0;
  check_ok(varve_job_list(store, count_job, &listed, &error), &error, "list");
  CHECK(listed == 2);
  const varve_job_policy paused = {.size = sizeof paused, .paused = 1};
  check_ok(varve_job_store_set_policy(store, NULL, &paused, &error), &error, "pause");
  CHECK(varve_job_start_next(store, NULL, 0, &job, NULL) == VARVE_OK && job == NULL);
  check_ok(varve_job_store_set_policy(store, NULL, NULL, &error), &error, "resume");
  check_ok(varve_job_start_next(store, NULL, 0, &job, &error), &error, "start after the pause");
  if (job == NULL) {
    return 1;
  }
  int errors = 0;
  check_ok(varve_job_fail(store, job->id, job->execution, "not UTF-8: \xff", NULL, NULL, &error),
           &error, "fail with an error");
  check_ok(varve_job_last_error(store, job->id, check_last_error, &errors, &error), &error,
           "last error");
  CHECK(errors == 1);
  varve_job_free(job);
  varve_job_store_close(store);

  snprintf(path, sizeof path, "%s/cut", argv[1]);
  const varve_job_store_options strict = {
      .size = sizeof strict, .format_version = 1, .refuse_torn_tail = 1};
  check_ok(varve_job_store_create(path, &strict, &store, &error), &error, "create a Store v1");
  varve_job_store_close(store);
  char segment[4200];
  snprintf(segment, sizeof segment, "%s/segments/00000000000000000001.tay", path);
  FILE* file = fopen(segment, "a");
  CHECK(file != NULL && fputc('T', file) == 'T' && fclose(file) == 0);
  CHECK(varve_job_store_open(path, &strict, &store, &error) == VARVE_TORN &&
        strstr(error->text, "refuse_torn_tail in varve_job_store_options") != NULL);
  varve_error_free(error);
  error = NULL;
  check_ok(varve_job_store_open(path, NULL, &store, &error), &error, "salvage the torn tail");
  varve_job_store_close(store);

  snprintf(path, sizeof path, "%s/more", argv[1]);
  check_ok(varve_job_store_open_or_create(path, NULL, &store, &error), &error, "new");
  CHECK(varve_job_store_listen(store, NULL, 0666, NULL) == VARVE_INVALID_ARGUMENT);
  const varve_job_schedule often = {.size = sizeof often, .job = &mail, .every_ms = 1};
  check_ok(varve_job_store_schedule(store, "often", &often, &error), &error, "schedule");
  check_ok(varve_job_start_next(store, NULL, 60000, &job, &error), &error, "scheduled job");
  if (job == NULL) {
    return 1;
  }
  check_ok(varve_job_store_schedule(store, "often", NULL, &error), &error, "cancel the schedule");
  check_ok(varve_job_complete(store, job->id, job->execution, "[1, 2]", NULL, &error), &error,
           "complete");
  varve_job_store_close(store);
  check_ok(varve_job_store_open_or_create(path, &options, &store, &error), &error, "again");
  int results = 0;
  check_ok(varve_job_result(store, job->id, check_result, &results, &error), &error, "result");
  CHECK(results == 1);
  varve_job_free(job);
  varve_job_store_close(store);
  return failures == 0 ? 0 : 1;
}
