/* SPDX-License-Identifier: MIT OR Apache-2.0
 * Appends to a log, drops its start and prints the record that is left. */
#include <stdio.h>
#include <varve.h>
#include <varve/log.h>

int main(void) {
  const varve_wal_bytes records[] = {{"old", 3}, {"hello", 5}};
  varve_wal* log = NULL;
  varve_wal_reader* reader = NULL;
  varve_wal_error error;
  void* found = NULL;
  uint64_t first = 0;
  if (varve_wal_open("log", &log, &error) ||
      varve_wal_append_batch(log, records, 2, VARVE_WAL_ANY_NUMBER, &first, &error) ||
      varve_wal_drop_before(log, first + 1, &error) || varve_wal_close(log, &error) ||
      varve_wal_reader_open("log", &reader, &error) ||
      varve_wal_reader_read(reader, first + 1, &found, NULL, &error)) {
    fprintf(stderr, "varve %s: %s\n", varve_version(), error.text);
    return 1;
  }
  printf("%s\n", (const char*)found);
  varve_wal_free(found);
  varve_wal_reader_close(reader);
  return 0;
}
