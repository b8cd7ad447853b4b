/* SPDX-License-Identifier: MIT OR Apache-2.0
 * Continues the stores of tests/earlier/log from C11.
 *
 *   capi_earlier_logs DIRECTORY_WITH_THE_STORES */
#include <stdio.h>
#include <string.h>

#include "checks.h"
#include "varve.h"
#include "varve/log.h"

enum { k_text_bytes = 4096 };

static void add_text(char* text, const char* more, size_t size) {
  const size_t used = strlen(text);
  snprintf(text + used, k_text_bytes - used, "%.*s ", (int)size, more);
}

static int add_record(void* user, const varve_wal_record* record) {
  add_text(user, record->data, record->size);
  return 0;
}

static int add_row(void* user, const char* json, size_t length) {
  add_text(user, json, length);
  return 0;
}

/* Appends `record` as `number`, lets the consumer take all its records, and drops them. */
static void deliver(const char* path, int is_standalone, uint64_t number, const char* record,
                    const char* stored, size_t untaken) {
  varve_wal* log = NULL;
  varve_wal_consumer* mailer = NULL;
  const varve_wal_record* batch = NULL;
  size_t count = 0;
  uint64_t first = 0;
  char text[k_text_bytes] = "";
  CHECK(varve_wal_open(path, &log, NULL) == VARVE_WAL_OK);
  CHECK(is_standalone ? varve_wal_warning(log)[0] == '\0'
                      : strstr(varve_wal_warning(log), "is not standalone") != NULL);
  CHECK(varve_wal_append(log, record, strlen(record), number, NULL, NULL) == VARVE_WAL_OK);
  CHECK(varve_wal_for_each(log, 0, add_record, text, NULL, NULL) == VARVE_WAL_OK);
  CHECK(strcmp(text, stored) == 0);
  CHECK(varve_wal_consumer_open(path, "mailer", &mailer, NULL) == VARVE_WAL_OK);
  CHECK(varve_wal_consumer_read_batch(mailer, 9, 0, &batch, &count, NULL) == VARVE_WAL_OK);
  CHECK(count == untaken && batch[count - 1].number == number);
  CHECK(varve_wal_consumer_commit(mailer, NULL) == VARVE_WAL_OK);
  CHECK(varve_wal_drop_consumed(log, NULL, NULL) == VARVE_WAL_OK);
  CHECK(varve_wal_numbers(log, &first, NULL, NULL) == VARVE_WAL_OK && first == number + 1);
  varve_wal_consumer_close(mailer);
  CHECK(varve_wal_close(log, NULL) == VARVE_WAL_OK);
}

static void continue_log(const char* directory, const char* name) {
  char path[k_text_bytes];
  char marker[2 * k_text_bytes];
  snprintf(path, sizeof path, "%s/%s", directory, name);
  deliver(path, 0, 6, "six", "two three four five six ", 4);
  snprintf(marker, sizeof marker, "%s/varve-standalone", path);
  FILE* file = fopen(marker, "wx");
  CHECK(file != NULL && fclose(file) == 0);
  deliver(path, 1, 7, "seven", "seven ", 1);
}

static void continue_encrypted_store(const char* directory) {
  static const char line[] = "{\"payload\":{\"mutations\":[{\"Delete\":{\"id\":\"new\"}}]}}";
  char path[k_text_bytes];
  char key[k_text_bytes];
  char rows[k_text_bytes] = "";
  snprintf(path, sizeof path, "%s/encrypted", directory);
  snprintf(key, sizeof key, "%s/encrypted.key", directory);
  const varve_setting key_file = {"key-file", key};
  const varve_write_options writing = {
      .size = sizeof writing, .settings = &key_file, .setting_count = 1};
  const varve_open_options reading = {
      .size = sizeof reading, .settings = &key_file, .setting_count = 1};
  varve_error* error = NULL;
  varve_writer* writer = NULL;
  varve_store* store = NULL;
  CHECK(varve_writer_open(path, NULL, &writer, &error) == VARVE_UNSUPPORTED &&
        strcmp(error->reason, "key-missing") == 0);
  varve_error_free(error);
  check_ok(varve_writer_open(path, &writing, &writer, &error), &error, "open with a key");
  check_ok(varve_writer_append(writer, line, sizeof line - 1, &error), &error, "encrypt");
  check_ok(varve_writer_close(writer, &error), &error, "close");
  check_ok(varve_open(path, &reading, &store, &error), &error, "read with a key");
  check_ok(varve_scan(store, NULL, add_row, NULL, rows, NULL, &error), &error, "decrypt");
  CHECK(strstr(rows, "\"from-c\"") && strstr(rows, "\"from-python\"") && strstr(rows, "\"new\""));
  varve_close(store);
}

int main(int argc, char** argv) {
  if (argc != 2) {
    return 64;
  }
  const char* const names[] = {"c", "c-filled", "python", "python-lazy"};
  for (size_t i = 0; i < sizeof names / sizeof *names; ++i) {
    continue_log(argv[1], names[i]);
  }
  continue_encrypted_store(argv[1]);
  return failures == 0 ? 0 : 1;
}
