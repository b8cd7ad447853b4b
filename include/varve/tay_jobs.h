/* SPDX-License-Identifier: MIT OR Apache-2.0
 * The C interface of the tay job queue. The conventions of varve.h apply, except that several
 * threads may use one varve_job_store at once. A store has one owning process.
 *
 * A call that changes a job returns when the change is durable. VARVE_INVALID_ARGUMENT (with the
 * reason unknown_job, invalid_transition, conflict or invalid_definition) and VARVE_LIMIT change
 * nothing. After any other failure the change may or may not be stored and later calls fail with
 * VARVE_POISONED: close the store and open it again. */
#ifndef VARVE_TAY_JOBS_H
#define VARVE_TAY_JOBS_H

#include "varve.h"

#ifdef __cplusplus
extern "C" {
#endif

typedef struct varve_job_store varve_job_store;

/* Never all zeros. */
typedef struct varve_job_id {
  uint8_t bytes[16];
} varve_job_id;

typedef enum varve_job_state {
  VARVE_JOB_SCHEDULED = 0,
  VARVE_JOB_AVAILABLE = 1,
  VARVE_JOB_EXECUTING = 2,
  VARVE_JOB_RETRYABLE = 3,
  VARVE_JOB_COMPLETED = 4,
  VARVE_JOB_DISCARDED = 5,
  VARVE_JOB_CANCELLED = 6
} varve_job_state;
#define VARVE_JOB_STATES 7

/* How a run ended. A failure or timeout uses up an attempt; an interruption does not. */
typedef enum varve_job_outcome {
  VARVE_JOB_SUCCESS = 0,
  VARVE_JOB_FAILURE = 1,
  VARVE_JOB_TIMEOUT = 2,
  VARVE_JOB_INTERRUPTED = 3
} varve_job_outcome;

/* As a retention: keep jobs for ever. As compact_after_bytes: only on request. */
#define VARVE_JOB_NEVER UINT64_MAX

/* See JobStoreOptions in varve/tay.hpp for the details of each member. */
typedef struct varve_job_store_options {
  size_t size;
  unsigned format_version;      /* of a new store: 1, or 2 (the default) */
  uint64_t retention_minutes;   /* Store v2: how long an ended job is kept; 0: the store's own */
  uint64_t compact_after_bytes; /* Store v2: growth that triggers a compaction; 0: the default */
  int no_sync;                  /* changes survive a killed process, but not a power cut */
  int crash_counts_as_attempt;
  int enforce_timeouts;
  int salvage_torn_tail;  /* has no effect; see refuse_torn_tail */
  uint64_t retained_jobs; /* budgets of the live jobs; 0: the default */
  uint64_t retained_bytes;
  uint64_t retained_nodes;
  uint64_t backlog_bytes;
  int refuse_torn_tail; /* fail instead of salvaging a write that a crash cut short. Since 0.10. */
} varve_job_store_options;

typedef struct varve_job_definition {
  size_t size;
  const char* worker;       /* required */
  const char* queue;        /* NULL: "default" */
  const char* args_json;    /* a JSON object; NULL: {} */
  uint32_t max_attempts;    /* 0: 10 */
  uint32_t timeout_ms;      /* 0: 30000 */
  uint64_t scheduled_at_ms; /* since 1970; 0: now */
} varve_job_definition;

/* A recurring job; see ScheduleDefinition in varve/tay_schedule.hpp. */
typedef struct varve_job_schedule {
  size_t size;
  const varve_job_definition* job; /* required */
  const char* cron;                /* either this, */
  uint64_t every_ms;               /* or this */
  const char* timezone;            /* NULL: UTC */
  int catch_up_all;                /* one job per missed due time, instead of one in all */
  int overlap;                     /* while an earlier job is live: 0 skip, 1 queue, 2 allow */
  uint64_t start_at_ms;            /* 0: now */
} varve_job_schedule;

/* See QueuePolicy in varve/tay_policy.hpp. */
typedef struct varve_job_policy {
  size_t size;
  uint32_t concurrency;    /* 0: no limit */
  uint32_t rate;           /* 0: no limit */
  uint64_t rate_period_ms; /* 0: a second */
  int32_t priority;
  int paused;
  uint64_t backoff_ms;     /* 0: from a second up to a minute */
  uint64_t max_backoff_ms; /* 0: a day */
} varve_job_policy;

/* A job at one moment. Its strings live as long as it does. Absent numbers are 0; times are
 * milliseconds since 1970. */
typedef struct varve_job {
  varve_job_id id;
  varve_job_state state;
  const char* worker;
  const char* queue;
  const char* args_json;
  uint32_t max_attempts;
  uint32_t timeout_ms;
  uint32_t attempt;    /* of the latest run */
  uint32_t diagnostic; /* the code of the last run that did not succeed */
  uint64_t execution;  /* names the current run in varve_job_finish() */
  uint64_t revision;
  uint64_t scheduled_at_ms;
  uint64_t eligible_at_ms;
  uint64_t inserted_at_ms;
  uint64_t attempted_at_ms;
  uint64_t completed_at_ms;
} varve_job;

/* Takes one job, which is valid until the callback returns. Return 0 to continue. */
typedef int (*varve_job_fn)(void* user, const varve_job* job);

/* Creates a store in the new directory `path` and opens it. End the handle with
 * varve_job_store_close(). Since 0.2. */
varve_code varve_job_store_create(const char* path, const varve_job_store_options* options,
                                  varve_job_store** store, varve_error** error);

/* Takes the lock and recovers the store. Jobs that were executing become retryable. VARVE_LOCKED if
 * another process owns it. End the handle with varve_job_store_close(). Since 0.2. */
varve_code varve_job_store_open(const char* path, const varve_job_store_options* options,
                                varve_job_store** store, varve_error** error);

/* Opens the store, or creates it if `path` is missing, empty, or left by an interrupted creation.
 * Since 0.2. */
varve_code varve_job_store_open_or_create(const char* path, const varve_job_store_options* options,
                                          varve_job_store** store, varve_error** error);

/* Serves other processes on a Unix socket until the store is closed. `socket_path`: NULL for the
 * default of Tay's SDK. `mode`: 0600 or 0660; 0 means 0600. Since 0.2. */
varve_code varve_job_store_listen(varve_job_store* store, const char* socket_path, unsigned mode,
                                  varve_error** error);

/* Store v2: makes or replaces the schedule `id`; the same one again changes nothing. A NULL
 * `schedule` cancels it. Since 0.2. */
varve_code varve_job_store_schedule(varve_job_store* store, const char* id,
                                    const varve_job_schedule* schedule, varve_error** error);

/* Replaces the policy of `queue` (NULL: "default"). A NULL `policy` removes it. Since 0.4. */
varve_code varve_job_store_set_policy(varve_job_store* store, const char* queue,
                                      const varve_job_policy* policy, varve_error** error);

/* Makes every waiting and future varve_job_start_next() return without a job. Since 0.2. */
void varve_job_store_stop(varve_job_store* store);

/* Releases the lock. All other calls on the handle must have returned. Since 0.2. */
void varve_job_store_close(varve_job_store* store);

/* Store v2: removes the expired jobs; `expired`, unless NULL, receives their number. After a
 * failure the store usually continues in its old epoch. Since 0.2. */
varve_code varve_job_store_compact(varve_job_store* store, uint64_t* expired, varve_error** error);

/* Returns the error of the last compaction, automatic or not, or VARVE_OK. Since 0.2. */
varve_code varve_job_store_compaction_error(varve_job_store* store, varve_error** error);

/* Fills VARVE_JOB_STATES counts, indexed by varve_job_state. Since 0.2. */
varve_code varve_job_store_counts(varve_job_store* store, uint64_t* counts, varve_error** error);

/* Frees a job that one of the following calls returned; NULL is fine. Where such a call only
 * reports the job's new state, `job` may be NULL. Since 0.2. */
void varve_job_free(varve_job* job);

/* Inserts a job; a NULL `id` means a random one. Inserting an id again with the same definition
 * writes nothing and returns the existing job. Since 0.2. */
varve_code varve_job_insert(varve_job_store* store, const varve_job_id* id,
                            const varve_job_definition* definition, varve_job** job,
                            varve_error** error);

/* Starts the next job of `queue` (NULL: "default"), waiting up to `wait_ms` for one. *job is NULL
 * if there is none. Since 0.2. */
varve_code varve_job_start_next(varve_job_store* store, const char* queue, uint32_t wait_ms,
                                varve_job** job, varve_error** error);

/* Ends the run `execution` with a varve_job_outcome. Since 0.2. */
varve_code varve_job_finish(varve_job_store* store, varve_job_id id, uint64_t execution,
                            int outcome, varve_job** job, varve_error** error);

/* Ends the run as a failure, and stores why. `traceback` may be NULL. Since 0.4. */
varve_code varve_job_fail(varve_job_store* store, varve_job_id id, uint64_t execution,
                          const char* message, const char* traceback, varve_job** job,
                          varve_error** error);

/* Calls `take` with the job's last error, if it has one. The texts are valid until it returns.
 * Since 0.4. */
varve_code varve_job_last_error(varve_job_store* store, varve_job_id id,
                                void (*take)(void* user, const char* message,
                                             const char* traceback),
                                void* user, varve_error** error);

/* Store v2: ends the run successfully and stores any JSON value as its result. Since 0.2. */
varve_code varve_job_complete(varve_job_store* store, varve_job_id id, uint64_t execution,
                              const char* result_json, varve_job** job, varve_error** error);

/* Calls `take` with the stored result, which is valid until it returns. VARVE_INVALID_ARGUMENT if
 * there is none; the reason says why. Since 0.2. */
varve_code varve_job_result(varve_job_store* store, varve_job_id id,
                            void (*take)(void* user, const char* result_json), void* user,
                            varve_error** error);

/* Cancels a job that has not ended. Since 0.2. */
varve_code varve_job_cancel(varve_job_store* store, varve_job_id id, varve_job** job,
                            varve_error** error);

/* Makes a retryable or discarded job available now. Since 0.2. */
varve_code varve_job_retry(varve_job_store* store, varve_job_id id, varve_job** job,
                           varve_error** error);

/* *job is NULL if the store has no such job. Since 0.2. */
varve_code varve_job_find(varve_job_store* store, varve_job_id id, varve_job** job,
                          varve_error** error);

/* Calls `take` for each job in the order of the ids. It may call the store. Since 0.2. */
varve_code varve_job_list(varve_job_store* store, varve_job_fn take, void* user,
                          varve_error** error);

#ifdef __cplusplus
}
#endif

#endif
