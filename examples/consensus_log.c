/* SPDX-License-Identifier: MIT OR Apache-2.0
 * The storage of a node in a consensus protocol such as Raft, in C99 that is also C++11. The log
 * LOG has each entry under its index, from 1 on, as "TERM COMMAND". A second log, LOG-state, has
 * the node's term and vote, and the last entry that its snapshot covers.
 *
 *   consensus_log LOG append INDEX TERM [ENTRY...]   the leader's entries after that one
 *   consensus_log LOG vote TERM NODE                 we give that node our vote
 *   consensus_log LOG compact INDEX                  a snapshot of ours now reaches that entry
 *   consensus_log LOG install INDEX TERM             the leader has sent such a snapshot
 *   consensus_log LOG show                           also while another process has the log
 *
 * The exit code is 2 if the log lacks the entry that is named, or if the vote is already given. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <varve/log.h>

enum { k_failed = 1, k_refused = 2, k_usage = 64 };

static varve_wal_error error;

static void check(varve_wal_code code) {
  if (code != VARVE_WAL_OK) {
    fprintf(stderr, "%s\n", error.text);
    exit(k_failed);
  }
}

static uint64_t leading_number(const char* text) { return strtoull(text, NULL, 10); }

/* The storage, with the calls that a Raft library expects. */

typedef struct {
  varve_wal* entries;
  varve_wal* states; /* only the last record counts */
  uint64_t end;      /* the next index; popped entries from here on may still be in the log */
  uint64_t term;
  uint64_t vote; /* 0: none in this term */
  uint64_t snapshot_index;
  uint64_t snapshot_term;
} storage;

static varve_wal* open_log(const char* path) {
  varve_wal* log;
  check(varve_wal_open(path, &log, &error));
  if (varve_wal_warning(log)[0] != '\0') {
    fprintf(stderr, "%s\n", varve_wal_warning(log));
  }
  return log;
}

/* One record has all four values, so a crash cannot pair a term with another term's vote. */
static void save_state(const storage* node) {
  char record[96];
  uint64_t number;
  const int size = snprintf(record, sizeof record, "%" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64,
                            node->term, node->vote, node->snapshot_index, node->snapshot_term);
  check(
      varve_wal_append(node->states, record, (size_t)size, VARVE_WAL_ANY_NUMBER, &number, &error));
  check(varve_wal_drop_before(node->states, number, &error));
}

static void load_state(storage* node) {
  uint64_t end;
  void* record;
  char* rest;
  check(varve_wal_numbers(node->states, NULL, &end, &error));
  if (end == 0) {
    return;
  }
  check(varve_wal_read(node->states, end - 1, &record, NULL, &error));
  node->term = strtoull((char*)record, &rest, 10); /* a zero byte follows the copy */
  node->vote = strtoull(rest, &rest, 10);
  node->snapshot_index = strtoull(rest, &rest, 10);
  node->snapshot_term = strtoull(rest, &rest, 10);
  varve_wal_free(record);
}

/* The caller keeps `index` below node->end, which hides the popped entries. */
static uint64_t term_at(const storage* node, uint64_t index) {
  void* entry;
  check(varve_wal_read(node->entries, index, &entry, NULL, &error));
  const uint64_t term = leading_number((const char*)entry);
  varve_wal_free(entry);
  return term;
}

/* A truncation costs several syncs, so a pop only lowers a number. A crash undoes it, which is
 * harmless because the node acknowledges nothing before sync_entries(). */
static void pop_entry(storage* node) { --node->end; }

/* Precedes every other change. Without a pop, it costs nothing. */
static void apply_pops(const storage* node) {
  uint64_t stored_end;
  check(varve_wal_numbers(node->entries, NULL, &stored_end, &error));
  if (node->end < stored_end) {
    check(varve_wal_truncate_from(node->entries, node->end, &error));
  }
}

static void append_entry(storage* node, const char* entry) {
  apply_pops(node);
  check(varve_wal_append_unsynced(node->entries, entry, strlen(entry), node->end, NULL, &error));
  ++node->end;
}

static void sync_entries(const storage* node) {
  apply_pops(node);
  check(varve_wal_sync(node->entries, &error));
}

/* Makes the log begin after the snapshot. A new node's snapshot has index 0, so its log begins at
 * 1. Opening repeats this, because a crash can come between save_state() and it. */
static void follow_snapshot(storage* node) {
  const uint64_t next = node->snapshot_index + 1;
  uint64_t first;
  check(varve_wal_numbers(node->entries, &first, &node->end, &error));
  if (first >= next) {
    return;
  }
  if (next <= node->end && term_at(node, node->snapshot_index) == node->snapshot_term) {
    check(varve_wal_drop_before(node->entries, next, &error));
  } else {
    check(varve_wal_restart_at(node->entries, next, &error));
    node->end = next;
  }
}

/* The application has made the snapshot's data durable. */
static void save_snapshot(storage* node, uint64_t index, uint64_t term) {
  if (index > node->snapshot_index) {
    sync_entries(node);
    node->snapshot_index = index;
    node->snapshot_term = term;
    save_state(node);
    follow_snapshot(node);
  }
}

static void open_storage(storage* node, const char* path, const char* state_path) {
  memset(node, 0, sizeof *node);
  node->entries = open_log(path);
  node->states = open_log(state_path);
  load_state(node);
  follow_snapshot(node);
}

static void close_storage(const storage* node) {
  apply_pops(node);
  check(varve_wal_close(node->entries, &error));
  check(varve_wal_close(node->states, &error));
}

/* What the library does with it. */

static int has_entry(const storage* node, uint64_t index, uint64_t term) {
  if (index <= node->snapshot_index) {
    return index < node->snapshot_index || term == node->snapshot_term; /* those are committed */
  }
  return index < node->end && term_at(node, index) == term;
}

static int append(storage* node, uint64_t index, uint64_t term, char** entries, int count) {
  if (!has_entry(node, index, term)) {
    return k_refused;
  }
  for (int i = 0; i < count; ++i) {
    ++index;
    if (has_entry(node, index, leading_number(entries[i]))) {
      continue; /* a repeated message must not remove the entries that came after it */
    }
    while (node->end > index) {
      pop_entry(node);
    }
    append_entry(node, entries[i]);
  }
  sync_entries(node); /* once for the whole message, before the leader may count on it */
  printf("matched %" PRIu64 "\n", index);
  return 0;
}

static int vote(storage* node, uint64_t term, uint64_t candidate) {
  if (term < node->term || (term == node->term && node->vote != 0 && node->vote != candidate)) {
    return k_refused;
  }
  node->term = term;
  node->vote = candidate;
  save_state(node);
  return 0;
}

static int compact(storage* node, uint64_t index) {
  if (index <= node->snapshot_index || index >= node->end) {
    return k_refused;
  }
  save_snapshot(node, index, term_at(node, index));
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

int main(int argc, char** argv) {
  const char* const command = argc > 2 ? argv[2] : "";
  const int is_append = strcmp(command, "append") == 0 && argc >= 5;
  const int is_vote = strcmp(command, "vote") == 0 && argc == 5;
  const int is_compact = strcmp(command, "compact") == 0 && argc == 4;
  const int is_install = strcmp(command, "install") == 0 && argc == 5;
  char state_path[4096];
  storage node;
  int status = 0;
  if (strcmp(command, "show") == 0 && argc == 3) {
    show(argv[1]);
    return 0;
  }
  if (!(is_append || is_vote || is_compact || is_install) ||
      snprintf(state_path, sizeof state_path, "%s-state", argv[1]) >= (int)sizeof state_path) {
    fputs("usage: consensus_log LOG append|vote|compact|install|show ...\n", stderr);
    return k_usage;
  }
  open_storage(&node, argv[1], state_path);
  if (is_append) {
    status = append(&node, leading_number(argv[3]), leading_number(argv[4]), argv + 5, argc - 5);
  } else if (is_vote) {
    status = vote(&node, leading_number(argv[3]), leading_number(argv[4]));
  } else if (is_compact) {
    status = compact(&node, leading_number(argv[3]));
  } else {
    save_snapshot(&node, leading_number(argv[3]), leading_number(argv[4]));
  }
  close_storage(&node);
  return status;
}
