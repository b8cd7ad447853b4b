/* SPDX-License-Identifier: MIT OR Apache-2.0
 * The write-ahead log from C11: append, read by position, iterate, drop.
 *
 *   capi_log EMPTY_DIRECTORY */
#include <string.h>

#include "checks.h"
#include "varve.h"

static int has_text(varve_log_record record, const char* text) {
  return record.payload.size == strlen(text) &&
         memcmp(record.payload.data, text, strlen(text)) == 0;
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
  return failures == 0 ? 0 : 1;
}
