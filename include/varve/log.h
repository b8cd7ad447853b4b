/* SPDX-License-Identifier: MIT OR Apache-2.0
 * A log for C99 and any C++: a directory of records, which are any bytes, under consecutive numbers
 * from 0. It has the calls and the defaults of log.hpp, and docs/guide/logs.md is the guide. Link
 * with pkg-config's varve-log, or with the CMake target varve::log_c.
 *
 * A call that can fail returns VARVE_WAL_OK or the kind of failure. In the second case it fills
 * `error`, which needs no freeing. `error` may be NULL, and so may a pointer for a result that is
 * only a number. No C++ exception leaves a call. This header can be included together with
 * varve.h. */
#ifndef VARVE_LOG_H
#define VARVE_LOG_H

#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

/* The values are those of varve_code. */
typedef enum varve_wal_code {
  VARVE_WAL_OK = 0,
  VARVE_WAL_IO = 1,               /* the operating system refused; see system_errno */
  VARVE_WAL_NOT_A_STORE = 2,      /* the directory is not a log */
  VARVE_WAL_UNSUPPORTED = 3,      /* a version or feature that this build does not know */
  VARVE_WAL_DAMAGED = 4,          /* a record or a consumer's place is corrupt or missing */
  VARVE_WAL_TORN = 5,             /* the log ends in an incomplete record */
  VARVE_WAL_LOCKED = 6,           /* the log has another writer, or the name another consumer */
  VARVE_WAL_LIMIT = 7,            /* a limit was reached */
  VARVE_WAL_INVALID_ARGUMENT = 8, /* `reason` says which, such as "unexpected-number" */
  VARVE_WAL_POISONED = 9,         /* an earlier write or sync failed; open the log again */
  VARVE_WAL_NO_MEMORY = 10,
  VARVE_WAL_INTERNAL = 11 /* a fault of the library, or an exception from a visitor */
} varve_wal_code;

typedef struct varve_wal_error {
  varve_wal_code code;
  int system_errno; /* of a failed system call, else 0 */
  char reason[64];  /* for programs: "number-dropped", "number-ahead", "truncated"... */
  char text[1024];  /* for people: a sentence with the path, the cause and the remedy */
} varve_wal_error;

typedef struct varve_wal_bytes {
  const void* data;
  size_t size;
} varve_wal_bytes;

typedef struct varve_wal_record {
  uint64_t number;
  const void* data;
  size_t size;
} varve_wal_record;

/* Takes one record, which is valid until it returns. It returns 0 to continue, and anything else to
 * stop, which is not an error. It may use the log, but must neither close it nor jump out. */
typedef int (*varve_wal_visitor)(void* user, const varve_wal_record* record);

/* As `expected`: whichever number is next. */
#define VARVE_WAL_ANY_NUMBER (~(uint64_t)0)

/* The one writer of a log. Threads may share it: their appends share syncs, and their reads wait
 * for none. A change other than varve_wal_append_unsynced() is durable when its call returns, and
 * reads see it only then. A failure that wrote nothing leaves the log usable. */
typedef struct varve_wal varve_wal;

/* Creates a standalone log if `path` is missing or an empty directory. An existing log is
 * recovered, and keeps its settings. Since 0.8. */
varve_wal_code varve_wal_open(const char* path, varve_wal** log, varve_wal_error* error);

/* What an operator should know: that dropped records have returned, or that the log is not
 * standalone. It is normally empty, and is valid until the log is closed. Since 0.8. */
const char* varve_wal_warning(const varve_wal* log);

/* Syncs, lets another writer open the log, and frees the handle, even if it fails. No other call on
 * the handle may be in progress. It does nothing with NULL. Since 0.8. */
varve_wal_code varve_wal_close(varve_wal* log, varve_wal_error* error);

/* Appends a record of 1 to 52,428,800 bytes, and gives its number. If that would not be `expected`,
 * it appends nothing and fails with the reason "unexpected-number". Since 0.8. */
varve_wal_code varve_wal_append(varve_wal* log, const void* data, size_t size, uint64_t expected,
                                uint64_t* number, varve_wal_error* error);

/* The same for consecutive records, with one sync; the numbers are those of the first. In a
 * standalone log, as varve_wal_open() creates it, a batch is all or nothing: after a crash or a
 * failed call, and for readers and backups. It may take 64 MiB as stored, with 16 bytes for each
 * record and for its end; a larger one fails with the reason "batch-size", and appends nothing.
 * Since 0.8. */
varve_wal_code varve_wal_append_batch(varve_wal* log, const varve_wal_bytes* records, size_t count,
                                      uint64_t expected, uint64_t* number, varve_wal_error* error);

/* As varve_wal_append(), but without a sync. The record survives a crash of the process at once,
 * and a power failure after the next sync. This handle's reads see it at once. It does not wait
 * for another thread's varve_wal_sync(). Since 0.8. */
varve_wal_code varve_wal_append_unsynced(varve_wal* log, const void* data, size_t size,
                                         uint64_t expected, uint64_t* number,
                                         varve_wal_error* error);

/* Makes all earlier appends durable. Since 0.8. */
varve_wal_code varve_wal_sync(varve_wal* log, varve_wal_error* error);

/* Gives a copy of the record with this number. A zero byte follows it, which `size` does not count.
 * The caller passes `*data` to varve_wal_free(); it is NULL after a failure. Since 0.8. */
varve_wal_code varve_wal_read(varve_wal* log, uint64_t number, void** data, size_t* size,
                              varve_wal_error* error);

/* Frees the copy of a record. It does nothing with NULL. Since 0.8. */
void varve_wal_free(void* data);

/* Calls `visit` for the records that the log has now, from number `from` on, and gives their count.
 * 0 means the oldest record; any other dropped number is an error, and so is a damaged record.
 * Since 0.8. */
varve_wal_code varve_wal_for_each(varve_wal* log, uint64_t from, varve_wal_visitor visit,
                                  void* user, uint64_t* count, varve_wal_error* error);

/* Gives the number of the oldest record, and the number that the next one gets. They are equal if
 * the log is empty. Since 0.8. */
varve_wal_code varve_wal_numbers(varve_wal* log, uint64_t* first, uint64_t* end,
                                 varve_wal_error* error);

/* Removes the records before `number`. The others keep their numbers. Since 0.8. */
varve_wal_code varve_wal_drop_before(varve_wal* log, uint64_t number, varve_wal_error* error);

/* Removes the records that every consumer has committed, and gives their count: 0 if there is no
 * consumer. It fails if a consumer's place is unusable; appends still work then. Since 0.8. */
varve_wal_code varve_wal_drop_consumed(varve_wal* log, uint64_t* count, varve_wal_error* error);

/* Removes record `number` and all later ones, so that the next one gets that number. Since 0.8. */
varve_wal_code varve_wal_truncate_from(varve_wal* log, uint64_t number, varve_wal_error* error);

/* Removes all records. The next one gets `number`. Since 0.8. */
varve_wal_code varve_wal_restart_at(varve_wal* log, uint64_t number, varve_wal_error* error);

/* Reads a log that any process may be writing, and keeps no place in it. It takes no lock, needs no
 * write access, and returns only durable records. One thread at a time. */
typedef struct varve_wal_reader varve_wal_reader;

/* The log must exist. A missing path gives VARVE_WAL_IO with ENOENT. Since 0.8. */
varve_wal_code varve_wal_reader_open(const char* path, varve_wal_reader** reader,
                                     varve_wal_error* error);

/* It does nothing with NULL. Since 0.8. */
void varve_wal_reader_close(varve_wal_reader* reader);

/* As varve_wal_read(). Since 0.8. */
varve_wal_code varve_wal_reader_read(varve_wal_reader* reader, uint64_t number, void** data,
                                     size_t* size, varve_wal_error* error);

/* As varve_wal_for_each(). Since 0.8. */
varve_wal_code varve_wal_reader_for_each(varve_wal_reader* reader, uint64_t from,
                                         varve_wal_visitor visit, void* user, uint64_t* count,
                                         varve_wal_error* error);

/* As varve_wal_numbers(). Since 0.8. */
varve_wal_code varve_wal_reader_numbers(varve_wal_reader* reader, uint64_t* first, uint64_t* end,
                                        varve_wal_error* error);

/* Gives 1 to `limit` records from number `from` on, which are valid until the reader's next call. 0
 * means the oldest record. At the end of the log it waits for up to `wait_ms`, and then gives none.
 * If it continues the last batch, and a truncation has removed records of that one, it fails with
 * the reason "truncated". Since 0.8. */
varve_wal_code varve_wal_reader_read_batch(varve_wal_reader* reader, uint64_t from, size_t limit,
                                           uint32_t wait_ms, const varve_wal_record** records,
                                           size_t* count, varve_wal_error* error);

/* A named reader whose place the log keeps, so that it takes each durable record at least once. It
 * works in any process, with or without a running writer. One thread at a time. */
typedef struct varve_wal_consumer varve_wal_consumer;

/* `name` has 1 to 64 letters, digits, '_' and '-'. A new consumer begins at the oldest record, and
 * an existing one at its place. Since 0.8. */
varve_wal_code varve_wal_consumer_open(const char* path, const char* name,
                                       varve_wal_consumer** consumer, varve_wal_error* error);

/* The same, but a new consumer begins with the next record to be appended. Since 0.8. */
varve_wal_code varve_wal_consumer_open_at_end(const char* path, const char* name,
                                              varve_wal_consumer** consumer,
                                              varve_wal_error* error);

/* Releases the name, and commits nothing. It does nothing with NULL. Since 0.8. */
void varve_wal_consumer_close(varve_wal_consumer* consumer);

/* Gives up to `limit` records from the place on, which are valid until the next read. If there are
 * none, it waits for up to `wait_ms`. Without a commit, the same call gives the same records.
 * Since 0.8. */
varve_wal_code varve_wal_consumer_read_batch(varve_wal_consumer* consumer, size_t limit,
                                             uint32_t wait_ms, const varve_wal_record** records,
                                             size_t* count, varve_wal_error* error);

/* Durably moves the place past the last batch. Since 0.8. */
varve_wal_code varve_wal_consumer_commit(varve_wal_consumer* consumer, varve_wal_error* error);

/* The same, but only past that batch's record `last`. Since 0.8. */
varve_wal_code varve_wal_consumer_commit_through(varve_wal_consumer* consumer, uint64_t last,
                                                 varve_wal_error* error);

/* Durably moves the place past damaged records. It gives the number of the first, and the number
 * after the last. Since 0.8. */
varve_wal_code varve_wal_consumer_skip_damage(varve_wal_consumer* consumer, uint64_t* first,
                                              uint64_t* end, varve_wal_error* error);

/* Deletes the place, so that the log no longer keeps records for this name. The handle must still
 * be closed. Since 0.8. */
varve_wal_code varve_wal_consumer_remove(varve_wal_consumer* consumer, varve_wal_error* error);

#ifdef __cplusplus
}
#endif

#endif
