/* SPDX-License-Identifier: MIT OR Apache-2.0 */
/* Makes one call of the C interface and prints its result. It exits as the program would.
 *
 *   aged_c_calls CALL STORE [ARGUMENT] */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "../capi/arrow_structs.h"
#include "varve.h"
#include "varve/log.h"
#include "varve/tay_jobs.h"

enum { k_batch = 100 };

static const char* path;
static const char* argument;
static varve_error* error;
static varve_wal_error log_error;
static char* json; /* printed at the end, if a call has set it */

static int same(const char* a, const char* b) { return strcmp(a, b) == 0; }

static int print_row(void* user, const char* row, size_t length) {
  (void)user;
  return printf("%.*s\n", (int)length, row) < 0;
}

static void print_finding(void* user, const varve_finding* finding) {
  (void)user;
  if (finding->severity != VARVE_SEVERITY_NOTE) {
    fprintf(stderr, "%s\n", finding->message);
  }
}

static int print_record(void* user, const varve_wal_record* record) {
  (void)user;
  printf("%" PRIu64 " ", record->number);
  for (size_t at = 0; at < record->size; ++at) {
    printf("%02x", ((const unsigned char*)record->data)[at]);
  }
  return printf("\n") < 0;
}

static int print_job(void* user, const varve_job* job) {
  (void)user;
  for (size_t at = 0; at < sizeof job->id.bytes; ++at) {
    printf("%02x", job->id.bytes[at]);
  }
  return printf(" %d %s %s %s\n", (int)job->state, job->worker, job->queue, job->args_json) < 0;
}

static void count_arrow_rows(varve_store* store, const varve_scan_options* options) {
  struct ArrowArrayStream stream;
  if (varve_export_arrow(store, options, print_finding, NULL, &stream, &error) != VARVE_OK) {
    return;
  }
  int64_t rows = 0;
  struct ArrowArray array;
  int status = 0;
  while ((status = stream.get_next(&stream, &array)) == 0 && array.release != NULL) {
    rows += array.length;
    array.release(&array);
  }
  if (status != 0) {
    fprintf(stderr, "%s\n", stream.get_last_error(&stream));
  }
  printf("%" PRId64 "\n", rows);
  stream.release(&stream);
}

static void read_store(const char* call) {
  const varve_scan_options scan = {
      .size = sizeof scan, .face = same(argument, "state") ? VARVE_FACE_STATE : VARVE_FACE_LOG};
  varve_store* store = NULL;
  varve_verify_summary summary;
  if (varve_open(path, NULL, &store, &error) != VARVE_OK) {
    return;
  }
  if (same(call, "scan")) {
    varve_scan(store, &scan, print_row, print_finding, NULL, NULL, &error);
  } else if (same(call, "arrow")) {
    count_arrow_rows(store, &scan);
  } else if (same(call, "get")) {
    varve_get(store, argument, NULL, print_finding, NULL, &json, NULL, NULL, &error);
  } else if (same(call, "info")) {
    varve_info(store, &json, &error);
  } else if (varve_verify(store, NULL, print_finding, NULL, &summary, &error) == VARVE_OK) {
    printf("%d %" PRIu64 "\n", (int)summary.verdict, summary.intact_records);
  }
  varve_close(store);
}

static void read_numbers(void) {
  varve_wal_reader* reader = NULL;
  if (varve_wal_reader_open(path, &reader, &log_error) == VARVE_WAL_OK) {
    varve_wal_reader_for_each(reader, 0, print_record, NULL, NULL, &log_error);
  }
  varve_wal_reader_close(reader);
}

static void consume(void) {
  varve_wal_consumer* consumer = NULL;
  const varve_wal_record* batch = NULL;
  size_t count = 0;
  varve_wal_code code = varve_wal_consumer_open(path, argument, &consumer, &log_error);
  while (code == VARVE_WAL_OK &&
         varve_wal_consumer_read_batch(consumer, k_batch, 0, &batch, &count, &log_error) ==
             VARVE_WAL_OK &&
         count != 0) {
    for (size_t i = 0; i < count; ++i) {
      print_record(NULL, &batch[i]);
    }
    code = varve_wal_consumer_commit(consumer, &log_error);
  }
  varve_wal_consumer_close(consumer);
}

static void append_to_log(void) {
  varve_wal* log = NULL;
  uint64_t number = 0;
  if (varve_wal_open(path, &log, &log_error) == VARVE_WAL_OK &&
      varve_wal_append(log, argument, strlen(argument), VARVE_WAL_ANY_NUMBER, &number,
                       &log_error) == VARVE_WAL_OK) {
    printf("%" PRIu64 "\n", number);
  }
  varve_wal_close(log, log_error.code == VARVE_WAL_OK ? &log_error : NULL);
}

static void append_line(void) {
  varve_writer* writer = NULL;
  if (varve_writer_open(path, NULL, &writer, &error) != VARVE_OK) {
    return;
  }
  if (varve_writer_append(writer, argument, strlen(argument), &error) == VARVE_OK) {
    varve_writer_close(writer, &error);
  } else {
    varve_writer_abandon(writer);
  }
}

static void list_jobs(void) {
  varve_job_store* queue = NULL;
  if (varve_job_store_open(path, NULL, &queue, &error) == VARVE_OK) {
    varve_job_list(queue, print_job, NULL, &error);
    varve_job_store_close(queue);
  }
}

static void make_call(const char* call) {
  const varve_salvage_options salvage = {.size = sizeof salvage, .target = argument};
  if (same(call, "numbers")) {
    read_numbers();
  } else if (same(call, "consume")) {
    consume();
  } else if (same(call, "log-append")) {
    append_to_log();
  } else if (same(call, "append")) {
    append_line();
  } else if (same(call, "jobs")) {
    list_jobs();
  } else if (same(call, "seal")) {
    varve_seal(path, NULL, &json, &error);
  } else if (same(call, "recover")) {
    varve_recover(path, NULL, &json, &error);
  } else if (same(call, "compact")) {
    varve_compact(path, NULL, &json, &error);
  } else if (same(call, "backup")) {
    varve_backup(path, argument, NULL, &json, &error);
  } else if (same(call, "salvage")) {
    varve_salvage(path, &salvage, print_finding, NULL, &json, &error);
  } else {
    read_store(call);
  }
}

/* For the refusals that the table expects. */
static int exit_code_of_log_error(void) {
  switch (log_error.system_errno) {
    case ENOENT:
    case ENOTDIR:
      return 66;
    case EEXIST:
      return 73;
    case EROFS:
      return 77;
    default:
      return log_error.code == VARVE_WAL_NOT_A_STORE        ? 66
             : log_error.code == VARVE_WAL_LOCKED           ? 75
             : log_error.code == VARVE_WAL_INVALID_ARGUMENT ? 64
                                                            : 74;
  }
}

int main(int count, char** words) {
  if (count < 3) {
    return 64;
  }
  path = words[2];
  argument = count > 3 ? words[3] : "";
  make_call(words[1]);
  if (log_error.code != VARVE_WAL_OK) {
    fprintf(stderr, "%s\n", log_error.text);
    return exit_code_of_log_error();
  }
  if (json != NULL) {
    printf("%s\n", json);
  }
  if (error != NULL) {
    fprintf(stderr, "%s\n", error->text);
  }
  const int code = error != NULL ? error->exit_code : 0;
  varve_text_free(json);
  varve_error_free(error);
  return code;
}
