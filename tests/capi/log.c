/* SPDX-License-Identifier: MIT OR Apache-2.0
 * A log from C11: varve/log.h together with varve.h.
 *
 *   capi_log EMPTY_DIRECTORY */
#include "varve/log.h"

#include <stdio.h>
#include <string.h>

#include "checks.h"
#include "varve.h"

static varve_wal_error failure;
static const varve_wal_bytes records[] = {{"one", 3}, {"two", 3}, {"three", 5}};

#define SUCCEEDS(call) CHECK((call) == VARVE_WAL_OK)
#define FAILS(call, kind, word) CHECK((call) == (kind) && strcmp(failure.reason, word) == 0)

static int has_text(const varve_wal_record* record, const char* text) {
  return record->size == strlen(text) && memcmp(record->data, text, record->size) == 0;
}

static void use_numbers(const char* path) {
  varve_wal* log = NULL;
  varve_wal_reader* reader = NULL;
  const varve_wal_record* batch = NULL;
  size_t count = 0;
  uint64_t first = 9;
  uint64_t end = 9;
  void* data = NULL;
  SUCCEEDS(varve_wal_open(path, &log, NULL));
  SUCCEEDS(varve_wal_reader_open(path, &reader, NULL));
  SUCCEEDS(varve_wal_append_batch(log, records, 3, VARVE_WAL_ANY_NUMBER, &first, NULL));
  CHECK(first == 0);
  SUCCEEDS(varve_wal_drop_before(log, 1, NULL));
  SUCCEEDS(varve_wal_truncate_from(log, 2, NULL));
  SUCCEEDS(varve_wal_numbers(log, &first, &end, NULL));
  CHECK(first == 1 && end == 2);
  SUCCEEDS(varve_wal_reader_numbers(reader, &first, NULL, NULL));
  SUCCEEDS(varve_wal_reader_read_batch(reader, first, 4, 0, &batch, &count, NULL));
  CHECK(count == 1 && has_text(batch, "two"));
  SUCCEEDS(varve_wal_reader_read_batch(reader, 2, 4, 1, &batch, &count, NULL));
  CHECK(count == 0);
  FAILS(varve_wal_reader_read(reader, 0, &data, NULL, &failure), VARVE_WAL_INVALID_ARGUMENT,
        "number-dropped");
  SUCCEEDS(varve_wal_restart_at(log, 70, NULL));
  SUCCEEDS(varve_wal_close(log, NULL));

  SUCCEEDS(varve_wal_open(path, &log, NULL));
  SUCCEEDS(varve_wal_numbers(log, &first, &end, NULL));
  CHECK(first == 70 && end == 70);
  SUCCEEDS(varve_wal_append_batch(log, records, 3, 70, NULL, NULL));
  SUCCEEDS(varve_wal_drop_before(log, 71, NULL));
  SUCCEEDS(varve_wal_reader_read_batch(reader, 71, 4, 0, &batch, &count, NULL));
  CHECK(count == 2 && has_text(&batch[0], "two") && has_text(&batch[1], "three"));
  FAILS(varve_wal_append(NULL, "x", 1, 0, NULL, &failure), VARVE_WAL_INVALID_ARGUMENT, "null");
  varve_wal_reader_close(reader);
  SUCCEEDS(varve_wal_close(log, NULL));
}

/* Of the log that use_numbers() has left, whose first record is 71. */
static void get_by_number(const char* path) {
  varve_error* error = NULL;
  varve_store* store = NULL;
  char* json = NULL;
  const varve_get_options as_text = {sizeof as_text, VARVE_PAYLOAD_TEXT};
  check_ok(varve_open(path, NULL, &store, &error), &error, "open as a store");
  check_ok(varve_get(store, "@number:72", &as_text, NULL, NULL, &json, NULL, NULL, &error), &error,
           "get by number");
  CHECK(strstr(json, "\"number\":72,") != NULL && strstr(json, "\"payload\":\"three\"") != NULL);
  varve_text_free(json);
  varve_close(store);
}

static void use_a_consumer(const char* path) {
  varve_wal* log = NULL;
  varve_wal_consumer* consumer = NULL;
  const varve_wal_record* batch = NULL;
  size_t count = 0;
  uint64_t first = 9;
  uint64_t end = 0;
  uint64_t dropped = 0;
  SUCCEEDS(varve_wal_open(path, &log, NULL));
  SUCCEEDS(varve_wal_append_batch(log, records, 3, 0, NULL, NULL));
  SUCCEEDS(varve_wal_consumer_open(path, "mailer", &consumer, NULL));
  SUCCEEDS(varve_wal_consumer_read_batch(consumer, 4, 0, &batch, &count, NULL));
  CHECK(count == 3 && batch[0].number == 0 && has_text(&batch[2], "three"));
  SUCCEEDS(varve_wal_consumer_commit_through(consumer, 0, NULL));
  SUCCEEDS(varve_wal_consumer_skip_damage(consumer, &first, &end, NULL));
  CHECK(first == 1 && end == 1);
  SUCCEEDS(varve_wal_drop_consumed(log, &dropped, NULL));
  CHECK(dropped == 1);

  SUCCEEDS(varve_wal_drop_before(log, 2, NULL)); /* past the consumer */
  FAILS(varve_wal_drop_consumed(log, &dropped, &failure), VARVE_WAL_DAMAGED, "consumer-place");
  SUCCEEDS(varve_wal_numbers(log, &first, &end, NULL));
  CHECK(first == 2 && end == 3);
  FAILS(varve_wal_consumer_read_batch(consumer, 4, 0, &batch, &count, &failure), VARVE_WAL_DAMAGED,
        "consumer-place");
  varve_wal_consumer_close(consumer);

  SUCCEEDS(varve_wal_consumer_open(path, "audit", &consumer, NULL));
  SUCCEEDS(varve_wal_consumer_remove(consumer, NULL));
  CHECK(varve_wal_consumer_skip_damage(consumer, &first, &end, NULL) == VARVE_WAL_INVALID_ARGUMENT);
  varve_wal_consumer_close(consumer);

  SUCCEEDS(varve_wal_consumer_open_at_end(path, "late", &consumer, NULL));
  SUCCEEDS(varve_wal_append_batch(log, records, 1, 3, NULL, NULL));
  SUCCEEDS(varve_wal_consumer_read_batch(consumer, 4, 0, &batch, &count, NULL));
  CHECK(count == 1 && batch[0].number == 3);
  varve_wal_consumer_close(consumer);
  SUCCEEDS(varve_wal_close(log, NULL));
}

int main(int argc, char** argv) {
  if (argc != 2) {
    return 64;
  }
  char path[4096];
  snprintf(path, sizeof path, "%s/numbered", argv[1]);
  use_numbers(path);
  get_by_number(path);
  snprintf(path, sizeof path, "%s/outbox", argv[1]);
  use_a_consumer(path);
  return failures == 0 ? 0 : 1;
}
