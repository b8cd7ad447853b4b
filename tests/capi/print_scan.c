/* SPDX-License-Identifier: MIT OR Apache-2.0 */
/* Prints a scan, for tests/python/test_options.py.
 *
 *   capi_print_scan STORE TABLE [member|filter|setting NAME VALUE] */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "varve.h"

static int print_row(void* user, const char* json, size_t length) {
  return fprintf(user, "%.*s\n", (int)length, json) < 0;
}

static void print_finding(void* user, const varve_finding* finding) {
  (void)user;
  fprintf(stderr, "%s\n", finding->message);
}

static int same(const char* a, const char* b) { return strcmp(a, b) == 0; }

static int64_t member(const varve_setting* given, const char* name) {
  return same(given->name, name) ? strtoll(given->value, NULL, 10) : 0;
}

int main(int count, char** words) {
  const char* const sort = count == 6 ? words[3] : "";
  const varve_setting given = {count == 6 ? words[4] : "", words[count - 1]};
  const varve_setting table = {"table", words[2]};
  const varve_open_options opening = {
      .size = sizeof opening,
      .settings = &table,
      .setting_count = !same(table.value, "log") && !same(table.value, "state")};
  const varve_scan_options scan = {
      .size = sizeof scan,
      .face = strstr(table.value, "log") != NULL ? VARVE_FACE_LOG : VARVE_FACE_STATE,
      .limit = (uint64_t)member(&given, "limit"),
      .reverse = (int)member(&given, "reverse"),
      .seq_from = (uint64_t)member(&given, "seq"),
      .since_us = member(&given, "since"),
      .until_us = member(&given, "until"),
      .settings = &given,
      .setting_count = (size_t)same(sort, "setting"),
      .filters = &given,
      .filter_count = (size_t)same(sort, "filter")};
  varve_store* store = NULL;
  varve_error* error = NULL;
  int code = 0;
  if (varve_open(words[1], &opening, &store, &error) != VARVE_OK ||
      varve_scan(store, &scan, print_row, print_finding, stdout, NULL, &error) != VARVE_OK) {
    fprintf(stderr, "%s\n", error->text);
    code = error->exit_code;
  }
  varve_error_free(error);
  varve_close(store);
  return code;
}
