// SPDX-License-Identifier: MIT OR Apache-2.0
// Writing a store of Warm: create, append, recover, compact. For readers see store.hpp, and
// arena_reader.hpp for reading by position. A program that keeps its own log uses log.hpp.
//
// A store is a directory that holds `vectors_data.bin`, or such a directory alone (a bare arena, in
// which payloads may be any bytes). Section numbers are those of the format description.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "varve/file_system.hpp"
#include "varve/result.hpp"
#include "varve/store.hpp"

namespace varve::arena {

struct CreateOptions {
  std::uint32_t version = 4;  // of the manifest: 2 (segments of 1 GiB), 3 (64 MiB) or 4 (growing)
  bool bare = false;          // the path is the arena itself, without store.json
  std::uint64_t dimensions = 4096;  // 1..1'000'000, of the vectors; for store.json
  bool meaning_enabled = true;      // for store.json
  bool dry_run = false;             // only look whether it could be made
};

// Makes an empty store in a directory that does not exist or is empty; EEXIST otherwise.
Result<WriteReport> create_store(io::FileSystem& files, const std::string& path,
                                 const CreateOptions& options = {});

struct JournalOptions {
  // Whether append() makes its frame durable before it returns. Without it a frame survives the
  // process when append() returns (but see buffer_bytes), and the machine after sync().
  bool sync_each = true;
  // Zeros written ahead of the end, in steps of so many bytes, so that small durable appends cost
  // less. 0: none. Only where sync_each is set.
  std::uint64_t zero_ahead_bytes = std::uint64_t{1} << 20;
  // Frames that need not be durable wait in memory until there are so many bytes of them (4 MiB at
  // most), and leave in one write. Then append() returns before its frame is in the file: it
  // survives the process after flush(), the machine after sync(), and readers see it from then on.
  // A durable append takes along what waits. 0: nothing waits.
  std::uint64_t buffer_bytes = 0;
  // Refuse payloads that the format's engine would refuse to open (stores with a store.json only).
  bool check_payloads = true;
  // A valid frame behind the end of the log (section 4) is what damage to a header leaves, and also
  // what a crash may leave of frames that were appended side by side. It would be overwritten, so
  // append() refuses (reason frames-behind-end) unless this is set: then such bytes are saved into
  // lost+found and cleared when the store is opened. compact() asks the same of every segment.
  bool discard_frames_behind_end = false;
  unsigned threads = 0;                    // for reading; 0: all cores
  io::Environment* environment = nullptr;  // null: the system's
  // The master key of an encrypted store, if it is not the store's own master.key. With a master
  // key, transactions are encrypted as they are appended.
  std::string key_file = {};
  // Disk space that a bare arena sets aside, so that records can be dropped on a full disk: a drop
  // needs space for the records that it copies. Unset: a quarter of the log, from 256 KiB to 64
  // MiB. With a reserve, an append that finds the disk full normally fails without poisoning. 0:
  // none.
  std::optional<std::uint64_t> reserve_bytes = {};
  // Restart after a power failure: opening keeps the valid prefix of the log under its numbers and
  // saves the rest in lost+found. It still refuses to lose records that it knows were durable, and
  // keeps the file committed_end to know that. docs/reference/arena.md has its limits.
  bool keep_valid_prefix = false;
  // A bare arena begins a new segment once the last has so many bytes, which bounds what a drop or
  // a truncation copies. Unset: a sixteenth of the log, from 4 to 12 MiB. 0: segments are filled,
  // and those calls copy all records that they keep.
  std::optional<std::uint64_t> segment_bytes = {};
  // A drop only notes the first record in a small file, and removes a segment once all its records
  // are dropped. Until then, other readers of the format still see them. For bare arenas.
  bool lazy_drop = false;
  // New segments are about as long as their records, so that tools which ignore holes can copy the
  // log. The format's engine opens such a log, but its verifier refuses it. For bare arenas.
  bool without_holes = false;
  // The choice for a log that only Varve uses. It implies keep_valid_prefix, lazy_drop,
  // without_holes and ReaderOptions::durable, and that segments are not filled. The log stores it,
  // so it then applies to every program and command. For bare arenas.
  bool standalone = false;
};

// What opening found at the end of the log, and wrote back (section 7).
struct OpeningReport {
  WriteReport written;
  std::string tail;              // "end marker", "zero header", "torn tail"...
  std::string torn_reason;       // of the bad frame, if torn
  std::uint64_t torn_bytes = 0;  // that were dropped, and lie in lost+found
  bool frames_behind_end = false;
};

// Names a record, or the place where the next one will be appended. Compaction and drop_before()
// begin a new generation, after which every earlier position is an error (stale-position). The
// position of a record that was never made durable must not be used after a power failure.
struct Position {
  std::uint64_t generation = 0;  // a hash of the generation's name
  std::uint64_t offset = 0;      // segment * segment size + offset in the segment

  // "<16 hex digits>@<offset>".
  std::string text() const;
  // Accepts text(), and "<generation name>@<offset>".
  static std::optional<Position> parse(std::string_view text);
  friend bool operator==(const Position&, const Position&) = default;
};

// The records of a log have consecutive numbers, from 0 in a new one. A number survives reopening
// and drops. A compaction, or a salvage that loses records, gives all records new and higher
// numbers. A number is used again only after truncate_after() or restart_at(), or if a power
// failure took its record before that was durable.
struct RecordNumbers {
  std::uint64_t first = 0;
  std::uint64_t end = 0;  // that the next record gets
  friend bool operator==(const RecordNumbers&, const RecordNumbers&) = default;
};

// The outcome of Journal::drop_consumed().
struct ConsumedRecords {
  std::uint64_t dropped = 0;
  std::optional<Error> obstacle = {};  // why a consumer's place kept all records
};

enum class Durability : std::uint8_t { written, synced };

struct JournalEnd {
  std::uint32_t segment = 0;
  std::uint64_t offset = 0;         // in the segment, of the next frame
  std::uint64_t global_offset = 0;  // segment * segment size + offset
  std::uint32_t next_seq = 0;
  std::string generation;  // "vectors_data.bin", or "gen-..."
  Position position = {};
};

struct Appended {
  std::uint64_t global_offset = 0;  // of the frame: segment * segment size + offset
  std::uint32_t seq = 0;
  Position position = {};
};

// Takes the payloads of a new generation, in order.
class PayloadSink {
 public:
  virtual ~PayloadSink() = default;
  virtual Result<void> add(std::span<const std::byte> payload) = 0;
};

// Where compaction gets the live state from. An exception from any of its functions ends the
// compaction and reaches the caller; the journal continues in its old generation.
class LiveStateSource {
 public:
  virtual ~LiveStateSource() = default;
  // Called under the append lock: the state to write is that of all frames before `end`. Must be
  // quick; a source that reads the log itself has nothing to do here.
  virtual Result<void> freeze(const JournalEnd& end) = 0;
  // Gives the frozen state as payloads, while appends go on.
  virtual Result<void> write(PayloadSink& sink) = 0;
  // A payload that was appended meanwhile and is carried over. nullopt: as it is. Called on the
  // thread that compacts.
  virtual Result<std::optional<std::string>> carry(std::span<const std::byte> payload) = 0;
  // The payloads of the frozen state as they were read back from the new generation, in order, then
  // once confirmed(). A failure ends the compaction, and the old generation stays.
  virtual Result<void> confirm(std::span<const std::byte> payload) = 0;
  virtual Result<void> confirmed() = 0;
};

struct CompactionReport {
  std::string old_generation;
  std::string new_generation;
  std::uint64_t frames_of_state = 0;
  std::uint64_t frames_carried = 0;    // appended while the compaction ran
  std::uint64_t frames_held_back = 0;  // of them carried while appends waited
  std::uint64_t bytes_before = 0;      // of log, up to its end
  std::uint64_t bytes_after = 0;
  WriteReport written;  // what was made and removed
  std::string warning;  // what could not be removed; else empty
};

// Text of a document's chunk that the log lacks (`text` null), for inlining: what the engine keeps
// in its text cache. nullopt: the chunk stays without text.
using ChunkText = std::function<std::optional<std::string>(
    std::string_view document_id, std::string_view chunk_id, std::uint64_t start_byte,
    std::uint64_t end_byte)>;

// A store open for appending. Holds `.hms.lock`. Its calls may come from several threads; appends
// of several threads share writes and syncs. After a failed write or sync every append returns
// ErrorCode::poisoned: what is at the end is unknown until the store is opened again. The same
// holds after an exception during a write, and in a forked child (docs/reference/library.md).
class Journal {
 public:
  // Takes the lock, recovers, writes back. ErrorCode::locked if another handle has the store;
  // ErrorCode::damaged (nothing changed but the lock file) with the format's word:
  // corrupt-committed, segment-gap, segments-missing, oversized-segment, bad-manifest,
  // bad-pointer...
  static Result<std::unique_ptr<Journal>> open(io::FileSystem& files, const std::string& path,
                                               const JournalOptions& options = {});
  // As open(), but first makes a bare arena if the path is missing or an empty directory.
  static Result<std::unique_ptr<Journal>> open_or_create(io::FileSystem& files,
                                                         const std::string& path,
                                                         const JournalOptions& options = {});
  ~Journal();
  Journal(const Journal&) = delete;
  Journal& operator=(const Journal&) = delete;

  // Appends one payload of 1..52'428'800 bytes (else invalid_argument, payload-size) as a frame.
  Result<Appended> append(std::span<const std::byte> payload);
  // Appends several with one write and, if `durable`, one sync. They follow each other. In a
  // standalone log they are all or nothing, and must fit into a segment (else invalid_argument,
  // batch-size). In any other store, a reader or the next open after a crash may see only the
  // first.
  Result<void> append_all(std::span<const std::span<const std::byte>> payloads, bool durable);
  // The same, returning the position of each record.
  Result<std::vector<Position>> append_all(std::span<const std::span<const std::byte>> payloads,
                                           Durability durability);
  // The same, returning the number of the first record.
  [[nodiscard]] Result<std::uint64_t> append_numbered(
      std::span<const std::span<const std::byte>> payloads, Durability durability);
  // Writes what waits in memory (JournalOptions::buffer_bytes), without making it durable.
  Result<void> flush();
  // Makes all that was appended durable.
  Result<void> sync();
  // Syncs and releases the store. The destructor writes what waits, as far as it can, and releases
  // the store without syncing.
  Result<void> close();

  JournalEnd end() const;
  // The first call that needs numbers counts the segments whose counts are not stored yet.
  [[nodiscard]] Result<RecordNumbers> numbers();
  const OpeningReport& opening() const;
  bool poisoned() const;

  // Replaces the log by one that holds the live state only (section 13), while other threads go on
  // appending; they wait for the last batch alone. One at a time.
  Result<CompactionReport> compact(LiveStateSource& source);
  // The same with the state of the store's transactions, which the journal folds itself and writes
  // in the store's payload form. Refuses mutations that it cannot interpret, and encrypted stores
  // without a master key. Both forms refuse a generation that contains files other than its log.
  Result<CompactionReport> compact(const ChunkText& chunk_text = {});

  // Drops all records before `position`, atomically, while other threads keep appending. The others
  // move to a new generation, so their positions change; see JournalOptions::segment_bytes for the
  // cost. Returns the new position of what was at `position`. Drops, truncations and restarts wait
  // for each other. A bare arena drops as with JournalOptions::lazy_drop if the disk is too full.
  Result<Position> drop_before(Position position);
  // The same by number; does nothing if no record is that old. ErrorCode::invalid_argument
  // (number-ahead) if `number` is greater than numbers().end.
  [[nodiscard]] Result<void> drop_before_number(std::uint64_t number);
  // Drops the records that every varve::Consumer (log.hpp) has committed: none if there is no
  // consumer, or if a place is unusable. With lazy_drop it normally needs no sync, so a power
  // failure may bring the records back; no consumer that saved its place gets them again.
  [[nodiscard]] Result<ConsumedRecords> drop_consumed();
  // Removes all records after `number`, atomically and durably; the next record gets number + 1, as
  // a consensus log needs. Costs as much as a drop, and also removes what
  // other threads append meanwhile. `number` must be that of a record, or just before the first
  // (else ErrorCode::invalid_argument: number-ahead, number-dropped).
  [[nodiscard]] Result<void> truncate_after(std::uint64_t number);
  // Removes all records, atomically and durably; the next one gets `number`, which may be any up to
  // 2^63 - 2^48 (else ErrorCode::invalid_argument: number-range).
  [[nodiscard]] Result<void> restart_at(std::uint64_t number);

  class Impl;

 private:
  friend class Impl;
  explicit Journal(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace varve::arena
