/* SPDX-License-Identifier: MIT OR Apache-2.0
 * A C11 program that holds an archive open while its segments are removed.
 *
 *   capi_held EMPTY_DIRECTORY */
#include <stdio.h>
#include <string.h>

#include "checks.h"
#include "varve.h"

static int on_record(void* user, const char* json, size_t length) {
  (void)user;
  CHECK(length > 7 && strncmp(json, "{\"seq\":", 7) == 0);
  return 0;
}

static void on_finding(void* user, const varve_finding* finding) {
  *(int*)user += strcmp(finding->code, "segment-gap") == 0;
}

/* Four sealed segments of one record. */
static void write_archive(const char* path) {
  static const char line[] = "{\"kind\":\"sync\",\"did\":\"did:plc:a\"}";
  varve_error* error = NULL;
  check_ok(varve_create("jss", path, NULL, &error), &error, "create");
  for (int i = 0; i < 4; ++i) {
    varve_writer* writer = NULL;
    check_ok(varve_writer_open(path, NULL, &writer, &error), &error, "writer_open");
    check_ok(varve_writer_append(writer, line, sizeof line - 1, &error), &error, "append");
    check_ok(varve_writer_close(writer, &error), &error, "writer_close");
    check_ok(varve_seal(path, NULL, NULL, &error), &error, "seal");
  }
}

/* Removes a segment. The first scan then asks for another, whose summary this returns. */
static varve_scan_summary scan_without(varve_store* store, const char* path, int segment,
                                       int* holes) {
  char name[512];
  varve_error* error = NULL;
  varve_scan_summary summary = {0};
  snprintf(name, sizeof name, "%s/seg_%010d.jss", path, segment);
  CHECK(remove(name) == 0);
  CHECK(varve_scan(store, NULL, on_record, on_finding, holes, &summary, &error) != VARVE_OK);
  CHECK(error != NULL && error->exit_code == 75);
  varve_error_free(error);
  error = NULL;
  const varve_scan_options partial = {.size = sizeof partial, .partial = 1};
  check_ok(varve_scan(store, &partial, on_record, on_finding, holes, &summary, &error), &error,
           "scan");
  return summary;
}

int main(int argc, char** argv) {
  varve_error* error = NULL;
  varve_store* store = NULL;
  int holes = 0;
  if (argc != 2) {
    return 64;
  }
  write_archive(argv[1]);
  check_ok(varve_open(argv[1], NULL, &store, &error), &error, "open");
  varve_scan_summary summary = scan_without(store, argv[1], 0, &holes);
  CHECK(summary.rows == 3 && summary.verdict == VARVE_VERDICT_CLEAN && holes == 0);
  summary = scan_without(store, argv[1], 2, &holes);
  CHECK(summary.rows == 2 && summary.verdict == VARVE_VERDICT_DAMAGED && holes == 1);
  varve_close(store);
  return failures == 0 ? 0 : 1;
}
