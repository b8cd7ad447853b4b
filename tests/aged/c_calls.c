/* SPDX-License-Identifier: MIT OR Apache-2.0 */
/* Makes one call of the C interface and prints its result. It exits as the program would.
 *
 *   aged_c_calls CALL STORE [ARGUMENT] */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "../capi/arrow_structs.h"
#include "varve.h"
#include "varve/tay_jobs.h"

enum { k_batch = 100 };

static const char* path;
static const char* argument;
static varve_error* error;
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

static void print_records(uint64_t first, const varve_bytes* payloads, size_t count) {
  for (size_t i = 0; i < count; ++i) {
    printf("%" PRIu64 " ", first + i);
    for (size_t at = 0; at < payloads[i].size; ++at) {
      printf("%02x", ((const unsigned char*)payloads[i].data)[at]);
    }
    printf("\n");
  }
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
  varve_log_reader* reader = NULL;
  uint64_t number = 0;
  varve_bytes payloads[k_batch];
  size_t count = 0;
  if (varve_log_reader_open(path, &reader, &error) == VARVE_OK &&
      varve_log_reader_first_number(reader, &number, &error) == VARVE_OK) {
    while (varve_log_reader_read_batch(reader, number, k_batch, 0, payloads, &count, &error) ==
               VARVE_OK &&
           count != 0) {
      print_records(number, payloads, count);
      number += count;
    }
  }
  varve_log_reader_close(reader);
}

static void consume(void) {
  varve_consumer* consumer = NULL;
  uint64_t first = 0;
  varve_bytes payloads[k_batch];
  size_t count = 0;
  varve_code code = varve_consumer_open(path, argument, &consumer, &error);
  while (code == VARVE_OK &&
         varve_consumer_read_batch(consumer, k_batch, 0, payloads, &first, &count, &error) ==
             VARVE_OK &&
         count != 0) {
    print_records(first, payloads, count);
    code = varve_consumer_commit(consumer, first + count - 1, &error);
  }
  varve_consumer_close(consumer);
}

static void append_to_log(void) {
  const varve_bytes record = {argument, strlen(argument)};
  varve_log* log = NULL;
  uint64_t number = 0;
  if (varve_log_open(path, &log, &error) == VARVE_OK) {
    if (varve_log_append_numbered(log, &record, 1, 1, &number, &error) == VARVE_OK) {
      printf("%" PRIu64 "\n", number);
    }
    varve_log_close(log, error == NULL ? &error : NULL);
  }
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

int main(int count, char** words) {
  if (count < 3) {
    return 64;
  }
  path = words[2];
  argument = count > 3 ? words[3] : "";
  make_call(words[1]);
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
