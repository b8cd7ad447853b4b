/* SPDX-License-Identifier: MIT OR Apache-2.0
 * The log of a follower in a consensus protocol such as Raft, in C99 that is also C++11. Each entry
 * is stored under its index as "TERM COMMAND". The oldest one stands for the snapshot: its term is
 * still needed to check the entry after it.
 *
 *   consensus_log LOG append INDEX TERM [ENTRY...]   the leader's entries after that one
 *   consensus_log LOG compact INDEX                  a snapshot of ours now reaches that entry
 *   consensus_log LOG install INDEX TERM             the leader has sent such a snapshot
 *   consensus_log LOG show                           also while another process has the log
 *
 * The exit code is 2 if the log lacks the entry that the leader's entries follow. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <varve/log.h>

enum { k_failed = 1, k_mismatch = 2, k_usage = 64 };

static varve_wal_error error;

static void check(varve_wal_code code) {
  if (code != VARVE_WAL_OK) {
    fprintf(stderr, "%s\n", error.text);
    exit(k_failed);
  }
}

static uint64_t leading_number(const char* text) { return strtoull(text, NULL, 10); }

static uint64_t term_at(varve_wal* log, uint64_t index) {
  void* entry;
  check(varve_wal_read(log, index, &entry, NULL, &error));
  const uint64_t term = leading_number((const char*)entry); /* a zero byte follows the copy */
  varve_wal_free(entry);
  return term;
}

/* A crash between the two steps leaves an empty log, to which the leader sends a snapshot again. */
static void install(varve_wal* log, uint64_t index, uint64_t term) {
  char entry[32];
  const int size = snprintf(entry, sizeof entry, "%" PRIu64 " snapshot", term);
  check(varve_wal_restart_at(log, index, &error));
  check(varve_wal_append(log, entry, (size_t)size, index, NULL, &error));
}

static int append(varve_wal* log, uint64_t index, uint64_t term, char** entries, int count) {
  uint64_t first;
  uint64_t end;
  check(varve_wal_numbers(log, &first, &end, &error));
  if (index < first || index >= end || term_at(log, index) != term) {
    return k_mismatch;
  }
  for (int i = 0; i < count; ++i) {
    ++index;
    if (index < end && term_at(log, index) == leading_number(entries[i])) {
      continue; /* a repeated message must not remove the entries that came after it */
    }
    if (index < end) {
      check(varve_wal_truncate_from(log, index, &error));
    }
    check(varve_wal_append_unsynced(log, entries[i], strlen(entries[i]), index, NULL, &error));
    end = index + 1;
  }
  /* One sync for the whole message, before the leader may count on it. */
  check(varve_wal_sync(log, &error));
  printf("matched %" PRIu64 "\n", index);
  return 0;
}

static int print_entry(void* user, const varve_wal_record* entry) {
  (void)user;
  printf("%" PRIu64 ": %.*s\n", entry->number, (int)entry->size, (const char*)entry->data);
  return 0;
}

static void show(const char* path) {
  varve_wal_reader* reader;
  check(varve_wal_reader_open(path, &reader, &error));
  check(varve_wal_reader_for_each(reader, 0, print_entry, NULL, NULL, &error));
  varve_wal_reader_close(reader);
}

static varve_wal* open_log(const char* path) {
  varve_wal* log;
  uint64_t end;
  check(varve_wal_open(path, &log, &error));
  if (varve_wal_warning(log)[0] != '\0') {
    fprintf(stderr, "%s\n", varve_wal_warning(log));
  }
  check(varve_wal_numbers(log, NULL, &end, &error));
  if (end == 0) {
    install(log, 0, 0);
  }
  return log;
}

int main(int argc, char** argv) {
  const char* const command = argc > 2 ? argv[2] : "";
  varve_wal* log = NULL;
  int status = 0;
  if (strcmp(command, "append") == 0 && argc >= 5) {
    log = open_log(argv[1]);
    status = append(log, leading_number(argv[3]), leading_number(argv[4]), argv + 5, argc - 5);
  } else if (strcmp(command, "compact") == 0 && argc == 4) {
    log = open_log(argv[1]);
    term_at(log, leading_number(argv[3])); /* fails unless the log has that entry */
    check(varve_wal_drop_before(log, leading_number(argv[3]), &error));
  } else if (strcmp(command, "install") == 0 && argc == 5) {
    log = open_log(argv[1]);
    install(log, leading_number(argv[3]), leading_number(argv[4]));
  } else if (strcmp(command, "show") == 0 && argc == 3) {
    show(argv[1]);
  } else {
    fputs("usage: consensus_log LOG append|compact|install|show ...\n", stderr);
    status = k_usage;
  }
  check(varve_wal_close(log, &error));
  return status;
}
