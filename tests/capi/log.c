/* SPDX-License-Identifier: MIT OR Apache-2.0
 * The write-ahead log from C11: append, read by position, iterate, drop.
 *
 *   capi_log EMPTY_DIRECTORY */
#include <stdio.h>
#include <string.h>

#include "checks.h"
#include "varve.h"

static int has_text(varve_log_record record, const char* text) {
  return record.payload.size == strlen(text) &&
         memcmp(record.payload.data, text, strlen(text)) == 0;
}

static void write_file(const char* path, const char* bytes, size_t size) {
  FILE* file = fopen(path, "wb");
  CHECK(file != NULL && fwrite(bytes, 1, size, file) == size && fclose(file) == 0);
}

/* A store whose key is kept elsewhere. */
static void use_a_key_file(const char* directory) {
  static const char schema[] =
      "{\"version\":6,\"dimensions\":64,\"encrypted\":true,\"meaning_enabled\":true,"
      "\"key_scheme\":\"master-key\"}";
  static const char key_check[] =
      "\x00\x01\x02\x03\x04\x05\x06\x07\x08\x09\x0a\x0b\x1d\xbc\x86\x43\x24\xbd\xe7\x06\x37\xfe"
      "\x21\xaa\x0f\xa0\x71\x78\x9b\x86\xdf\x07\xf7\x46\xea\xb4\xcc\xf4\xb1\xea\x10\x42\x03\x0a"
      "\xaf\x24\x2e\x9a\x81\xd7\x08\x98";
  static const char transaction[] = "HMS-TXN-2\0[{\"Delete\":{\"id\":\"v\"}}]";
  char store[4096];
  char path[4200];
  varve_error* error = NULL;
  snprintf(store, sizeof store, "%s/encrypted", directory);
  check_ok(varve_create("arena", store, NULL, &error), &error, "create a store");
  snprintf(path, sizeof path, "%s/store.json", store);
  write_file(path, schema, sizeof schema - 1);
  snprintf(path, sizeof path, "%s/key.check", store);
  write_file(path, key_check, sizeof key_check - 1);
  snprintf(path, sizeof path, "%s.key", store);
  write_file(path, "kkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkk", 32);

  varve_log* log = NULL;
  varve_log_reader* reader = NULL;
  CHECK(varve_log_open(store, &log, NULL) == VARVE_DAMAGED);
  check_ok(varve_log_open_with_key(store, path, &log, &error), &error, "open with a key");
  check_ok(varve_log_reader_open_with_key(store, path, &reader, &error), &error, "read with a key");
  const varve_bytes payload = {transaction, sizeof transaction - 1};
  varve_position position = {0, 0};
  varve_log_record record = {{0, 0}, {0, 0}, {NULL, 0}};
  check_ok(varve_log_append(log, &payload, 1, 1, &position, &error), &error, "encrypt");
  check_ok(varve_log_reader_read(reader, position, &record, &error), &error, "decrypt");
  CHECK(record.payload.size == payload.size &&
        memcmp(record.payload.data, transaction, payload.size) == 0);
  varve_log_reader_close(reader);
  check_ok(varve_log_close(log, &error), &error, "close");
}

static void use_numbers(const char* directory) {
  char path[4096];
  snprintf(path, sizeof path, "%s/numbered", directory);
  varve_error* error = NULL;
  varve_log* log = NULL;
  varve_log_reader* reader = NULL;
  check_ok(varve_log_open_or_create(path, &log, &error), &error, "open or create");
  check_ok(varve_log_reader_open(path, &reader, &error), &error, "open reader");
  const varve_bytes records[] = {{"one", 3}, {"two", 3}, {"three", 5}};
  uint64_t first = 9;
  uint64_t end = 9;
  varve_bytes payload = {NULL, 0};
  check_ok(varve_log_append_numbered(log, records, 3, 0, &first, &error), &error, "append");
  CHECK(first == 0);
  check_ok(varve_log_drop_before_number(log, 1, &error), &error, "drop");
  check_ok(varve_log_truncate_after(log, 1, &error), &error, "truncate");
  check_ok(varve_log_numbers(log, &first, &end, &error), &error, "numbers");
  CHECK(first == 1 && end == 2);
  check_ok(varve_log_reader_first_number(reader, &end, &error), &error, "first number");
  check_ok(varve_log_reader_skip_damage(reader, end, &end, &error), &error, "skip no damage");
  check_ok(varve_log_reader_read_number(reader, end, 0, &payload, &error), &error, "read");
  CHECK(payload.size == 3 && memcmp(payload.data, "two", 3) == 0);
  check_ok(varve_log_reader_read_number(reader, 2, 1, &payload, &error), &error, "read the end");
  CHECK(payload.data == NULL);
  CHECK(varve_log_reader_read_number(reader, 0, 0, &payload, NULL) == VARVE_INVALID_ARGUMENT);
  check_ok(varve_log_restart_at(log, 70, &error), &error, "restart");
  check_ok(varve_log_close(log, &error), &error, "close");
  CHECK(varve_log_open_with_flags(path, NULL, 8, &log, NULL) == VARVE_INVALID_ARGUMENT);
  check_ok(varve_log_open_with_flags(path, NULL, VARVE_LOG_KEEP_VALID_PREFIX, &log, &error), &error,
           "open with flags");
  check_ok(varve_log_numbers(log, &first, &end, &error), &error, "numbers");
  CHECK(first == 70 && end == 70);
  varve_log_reader_close(reader);
  check_ok(varve_log_close(log, &error), &error, "close");

  const varve_bytes three[] = {{"a", 1}, {"bb", 2}, {"ccc", 3}};
  varve_bytes batch[4] = {{NULL, 0}};
  size_t count = 0;
  varve_position start = {0, 0};
  check_ok(varve_log_open_with_flags(path, NULL, VARVE_LOG_LAZY_DROP | VARVE_LOG_WITHOUT_HOLES,
                                     &log, &error),
           &error, "open an outbox");
  CHECK(varve_log_reader_open_with_flags(path, NULL, 1U << 31, &reader, NULL) ==
        VARVE_INVALID_ARGUMENT);
  check_ok(varve_log_reader_open_with_flags(path, NULL, VARVE_LOG_READER_DURABLE, &reader, &error),
           &error, "open a durable reader");
  check_ok(varve_log_append_numbered(log, three, 3, 0, &first, &error), &error, "append");
  check_ok(varve_log_drop_before_number(log, 71, &error), &error, "drop lazily");
  check_ok(varve_log_reader_first(reader, &start, &error), &error, "first");
  check_ok(varve_log_reader_read_batch(reader, 71, 4, 0, batch, &count, &error), &error, "batch");
  CHECK(start.offset == 17 && count == 2 && batch[0].size == 2 && batch[1].size == 3);
  varve_log_reader_close(reader);
  check_ok(varve_log_close(log, &error), &error, "close");
}

/* Of the log that use_numbers() has left, whose first record is 71. */
static void get_by_number(const char* directory) {
  char path[4096];
  snprintf(path, sizeof path, "%s/numbered", directory);
  varve_error* error = NULL;
  varve_store* store = NULL;
  char* json = NULL;
  const varve_get_options as_text = {sizeof as_text, VARVE_PAYLOAD_TEXT};
  check_ok(varve_open(path, NULL, &store, &error), &error, "open as a store");
  check_ok(varve_get(store, "@number:72", &as_text, NULL, NULL, &json, NULL, NULL, &error), &error,
           "get by number");
  CHECK(strstr(json, "\"number\":72,") != NULL && strstr(json, "\"payload\":\"ccc\"") != NULL);
  varve_text_free(json);
  varve_close(store);
}

static void use_a_consumer(const char* directory) {
  char path[4096];
  snprintf(path, sizeof path, "%s/outbox", directory);
  varve_error* error = NULL;
  varve_error* obstacle = NULL;
  varve_log* log = NULL;
  varve_consumer* consumer = NULL;
  const varve_bytes records[] = {{"one", 3}, {"two", 3}, {"three", 5}};
  varve_bytes taken[4];
  uint64_t first = 9;
  uint64_t end = 0;
  uint64_t dropped = 0;
  size_t count = 0;
  check_ok(
      varve_log_open_with_flags(path, NULL, VARVE_LOG_CREATE | VARVE_LOG_STANDALONE, &log, &error),
      &error, "open a standalone log");
  check_ok(varve_log_append(log, records, 3, 1, NULL, &error), &error, "append");
  check_ok(varve_consumer_open(path, "mailer", &consumer, &error), &error, "open a consumer");
  check_ok(varve_consumer_read_batch(consumer, 4, 0, taken, &first, &count, &error), &error,
           "take");
  CHECK(first == 0 && count == 3 && taken[2].size == 5 && memcmp(taken[2].data, "three", 5) == 0);
  check_ok(varve_consumer_commit(consumer, 0, &error), &error, "commit");
  check_ok(varve_consumer_skip_damage(consumer, &first, &end, &error), &error, "skip nothing");
  CHECK(first == 1 && end == 1);
  check_ok(varve_log_drop_consumed(log, &dropped, &obstacle, &error), &error, "drop consumed");
  CHECK(dropped == 1 && obstacle == NULL);
  check_ok(varve_log_drop_before_number(log, 2, &error), &error, "drop past the consumer");
  check_ok(varve_log_drop_consumed(log, &dropped, &obstacle, &error), &error, "drop nothing");
  CHECK(dropped == 0 && obstacle != NULL && strcmp(obstacle->reason, "consumer-place") == 0);
  varve_error_free(obstacle);
  CHECK(varve_consumer_read_batch(consumer, 4, 0, taken, &first, &count, NULL) == VARVE_DAMAGED);
  varve_consumer_close(consumer);
  check_ok(varve_consumer_open(path, "audit", &consumer, &error), &error, "open another");
  check_ok(varve_consumer_remove(consumer, &error), &error, "remove");
  CHECK(varve_consumer_skip_damage(consumer, &first, &end, NULL) == VARVE_INVALID_ARGUMENT);
  varve_consumer_close(consumer);
  check_ok(varve_consumer_open_at_end(path, "late", &consumer, &error), &error, "open at the end");
  check_ok(varve_log_append(log, records, 1, 1, NULL, &error), &error, "append");
  check_ok(varve_consumer_read_batch(consumer, 4, 0, taken, &first, &count, &error), &error,
           "take the new record");
  CHECK(first == 3 && count == 1);
  varve_consumer_close(consumer);
  check_ok(varve_log_close(log, &error), &error, "close");
}

int main(int argc, char** argv) {
  if (argc != 2) {
    return 64;
  }
  varve_error* error = NULL;
  const varve_setting bare = {"bare", "1"};
  const varve_write_options options = {
      .size = sizeof options, .settings = &bare, .setting_count = 1};
  varve_log* log = NULL;
  varve_log_reader* reader = NULL;
  check_ok(varve_create("arena", argv[1], &options, &error), &error, "create");
  check_ok(varve_log_open(argv[1], &log, &error), &error, "open");
  check_ok(varve_log_reader_open(argv[1], &reader, &error), &error, "open reader");

  const varve_bytes records[] = {{"one", 3}, {"two", 3}, {"three", 5}};
  varve_position positions[3] = {{0, 0}, {0, 0}, {0, 0}};
  varve_position end = {0, 0};
  varve_log_record record = {{0, 0}, {0, 0}, {NULL, 0}};
  check_ok(varve_log_append(log, records, 3, 0, positions, &error), &error, "append");
  check_ok(varve_log_sync(log, &error), &error, "sync");
  check_ok(varve_log_end(log, &end, &error), &error, "end");
  check_ok(varve_log_reader_read(reader, positions[1], &record, &error), &error, "read");
  CHECK(has_text(record, "two"));
  check_ok(varve_log_reader_next(reader, record.next, 0, &record, &error), &error, "next");
  CHECK(has_text(record, "three") && record.next.offset == end.offset);
  check_ok(varve_log_reader_next(reader, end, 1, &record, &error), &error, "next at the end");
  CHECK(record.payload.data == NULL && record.next.offset == end.offset);

  varve_position moved = {0, 0};
  varve_position first = {0, 1};
  check_ok(varve_log_drop_before(log, positions[2], &moved, &error), &error, "drop");
  CHECK(varve_log_reader_read(reader, positions[0], &record, &error) == VARVE_INVALID_ARGUMENT);
  CHECK(error != NULL && strcmp(error->reason, "stale-position") == 0);
  varve_error_free(error);
  check_ok(varve_log_reader_first(reader, &first, &error), &error, "first");
  CHECK(first.generation == moved.generation && first.offset == moved.offset);
  check_ok(varve_log_reader_read(reader, first, &record, &error), &error, "read after the drop");
  CHECK(has_text(record, "three"));

  CHECK(varve_log_append(NULL, records, 1, 0, NULL, NULL) == VARVE_INVALID_ARGUMENT);
  varve_log_reader_close(reader);
  check_ok(varve_log_close(log, &error), &error, "close");
  use_a_key_file(argv[1]);
  use_numbers(argv[1]);
  get_by_number(argv[1]);
  use_a_consumer(argv[1]);
  return failures == 0 ? 0 : 1;
}
