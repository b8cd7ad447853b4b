/* SPDX-License-Identifier: MIT OR Apache-2.0
 * Appends to a log, drops its start and prints the record that is left. */
#include <stdio.h>
#include <varve.h>

int main(void) {
  const varve_bytes records[] = {{"old", 3}, {"hello", 5}};
  varve_log* log = NULL;
  varve_log_reader* reader = NULL;
  varve_error* error = NULL;
  varve_bytes found;
  uint64_t first = 0;
  if (varve_log_open_or_create("log", &log, &error) ||
      varve_log_append_numbered(log, records, 2, 1, &first, &error) ||
      varve_log_drop_before_number(log, first + 1, &error) || varve_log_close(log, &error) ||
      varve_log_reader_open("log", &reader, &error) ||
      varve_log_reader_read_number(reader, first + 1, 0, &found, &error)) {
    fprintf(stderr, "varve %s: %s\n", varve_version(), error->text);
    varve_error_free(error);
    return 1;
  }
  printf("%.*s\n", (int)found.size, (const char*)found.data);
  varve_log_reader_close(reader);
  return 0;
}
