/* SPDX-License-Identifier: MIT OR Apache-2.0
 * A C11 program that reads a store with a hurt block.
 *
 *   capi_hurt EMPTY_DIRECTORY */
#include <stdio.h>
#include <string.h>

#include "arrow_structs.h"
#include "checks.h"
#include "varve.h"

/* Set on the thread that asks. */
static _Thread_local int asks_here = 0;

static void on_finding(void* user, const varve_finding* finding) {
  unsigned* findings = user;
  CHECK(finding->severity != VARVE_SEVERITY_ERROR || finding->verdict == VARVE_VERDICT_DAMAGED);
  CHECK(asks_here);
  ++*findings;
}

/* A block for each record, the first hurt. */
static void write_hurt(const char* path) {
  enum { k_in_first_block = 300 };
  varve_error* error = NULL;
  char line[128];
  check_ok(varve_create("jss", path, NULL, &error), &error, "create");
  for (int i = 0; i < 2; ++i) {
    varve_writer* writer = NULL;
    const int n = snprintf(line, sizeof line, "{\"kind\":\"sync\",\"did\":\"did:plc:%d\"}", i);
    check_ok(varve_writer_open(path, NULL, &writer, &error), &error, "writer_open");
    check_ok(varve_writer_append(writer, line, (size_t)n, &error), &error, "append");
    check_ok(varve_writer_close(writer, &error), &error, "writer_close");
  }
  FILE* file = fopen(path, "r+b");
  CHECK(file != NULL && fseek(file, k_in_first_block, SEEK_SET) == 0);
  const int byte = fgetc(file);
  CHECK(fseek(file, k_in_first_block, SEEK_SET) == 0);
  CHECK(fputc(byte ^ 0xFF, file) != EOF && fclose(file) == 0);
}

/* It may stand in the block that cannot be read: nobody shall take it for missing. */
static void get_from_hurt(varve_store* store) {
  varve_error* error = NULL;
  char* json = NULL;
  unsigned findings = 0;
  CHECK(varve_get(store, "1", NULL, on_finding, &findings, &json, NULL, NULL, &error) ==
        VARVE_DAMAGED);
  CHECK(findings != 0 && json == NULL);
  CHECK(error != NULL && error->exit_code == 2);
  varve_error_free(error);
  check_ok(varve_get(store, "2", NULL, NULL, NULL, &json, NULL, NULL, &error), &error, "get");
  varve_text_free(json);
}

static void stream_from_hurt(varve_store* store) {
  varve_error* error = NULL;
  struct ArrowArrayStream stream = {0};
  struct ArrowArray array = {0};
  unsigned findings = 0;
  const varve_scan_options partial = {.size = sizeof partial, .partial = 1};
  check_ok(varve_export_arrow(store, NULL, NULL, NULL, &stream, &error), &error, "arrow");
  CHECK(stream.get_next(&stream, &array) != 0);
  CHECK(strstr(stream.get_last_error(&stream), "`partial` reads the intact rows") != NULL);
  stream.release(&stream);
  check_ok(varve_export_arrow(store, &partial, on_finding, &findings, &stream, &error), &error,
           "arrow");
  do {
    if (array.release != NULL) {
      array.release(&array);
    }
    CHECK(stream.get_next(&stream, &array) == 0);
  } while (array.release != NULL);
  CHECK(findings != 0);
  stream.release(&stream);
}

int main(int argc, char** argv) {
  char path[512];
  varve_error* error = NULL;
  varve_store* store = NULL;
  if (argc != 2) {
    return 64;
  }
  asks_here = 1;
  snprintf(path, sizeof path, "%s/hurt.jss", argv[1]);
  write_hurt(path);
  check_ok(varve_open(path, NULL, &store, &error), &error, "open");
  get_from_hurt(store);
  stream_from_hurt(store);
  varve_close(store);
  return failures == 0 ? 0 : 1;
}
