// SPDX-License-Identifier: MIT OR Apache-2.0
// The inside of varve::arena::Journal: the lock, the map, the end of the log and the queue in front
// of it.
#pragma once

#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "arena/payload/payload.hpp"
#include "arena/read/store_map.hpp"
#include "arena/write/log_writer.hpp"
#include "arena/write/store_lock.hpp"
#include "arena/write/write_back.hpp"
#include "io/group_commit.hpp"
#include "io/writer_guard.hpp"
#include "varve/arena.hpp"

namespace varve::arena {

// As Journal::open, with segments of another geometry: for tests.
Result<std::unique_ptr<Journal>> open_journal(io::FileSystem& files, const std::string& path,
                                              const JournalOptions& options,
                                              const std::optional<Geometry>& geometry);

// Why the format refuses to open a store for writing, if it does: what the map found, or a manifest
// that was lost (section 1.2).
std::optional<Error> refusal_to_write(const StoreMap& map);
// Whether a store without any segment is one that was just made, and may get its first.
Result<void> may_begin(const StoreMap& map);

// The update of committed_end that opening makes if the log ends at `end`, if any.
std::optional<WriteReport::Action> committed_end_update(const StoreMap& map, LogPlace end);

class Journal::Impl {
 public:
  // What one caller brings to the queue.
  struct Item {
    base::ByteSpan frame;  // as append_frame() makes it
    bool durable = false;
    Position position;
    std::uint32_t seq = 0;
  };

  Impl(io::FileSystem& file_system, std::string store_path, const JournalOptions& journal_options,
       const std::optional<Geometry>& other_geometry);
  ~Impl();
  Impl(const Impl&) = delete;
  Impl& operator=(const Impl&) = delete;

  static std::unique_ptr<Journal> journal_of(std::unique_ptr<Impl> impl) {
    return std::unique_ptr<Journal>(new Journal(std::move(impl)));
  }

  Result<void> open();
  Result<void> check_payload(base::ByteSpan payload) const;
  // Checks a payload, encrypts it if the store has a master key, and appends its frame to `frame`.
  Result<void> make_frame(base::ByteSpan payload, base::Bytes& frame) const;
  Result<Appended> append(base::ByteSpan payload);
  Result<std::vector<Position>> append_all(std::span<const base::ByteSpan> payloads, bool durable);
  // The same for frames from make_frame().
  Result<std::vector<Position>> append_frames(std::span<const base::Bytes> frames, bool durable);
  Result<void> flush();
  Result<void> sync();
  Result<void> close();
  // With `keep_from` the records from there on are carried over, instead of those appended
  // meanwhile.
  Result<CompactionReport> compact(LiveStateSource& source,
                                   const std::optional<Position>& keep_from = std::nullopt);

  // The caller holds tail_mutex.
  JournalEnd end_locked() const;
  void set_generation(std::string name);
  Result<void> refuse_if_dead() const;
  Result<void> write_waiting();
  Consent consent() const { return options.discard_frames_behind_end ? Consent::yes : Consent::no; }
  std::uint64_t zero_ahead_bytes() const {
    return options.sync_each ? options.zero_ahead_bytes : 0;
  }

  io::FileSystem& files;
  const std::string path;
  const JournalOptions options;
  const std::optional<Geometry> geometry;
  io::Environment& environment;
  io::WriterGuard writer_guard;

  // Set by `recover`, which appends nothing: open() leaves remains in place if the disk is full.
  bool recover_only = false;

  std::optional<StoreLock> lock;
  StoreMap map;  // as it was when the store was opened
  PayloadContext payloads;
  OpeningReport opening;

  mutable std::mutex tail_mutex;  // what follows
  std::unique_ptr<LogWriter> writer;
  std::string generation;  // the name of the live directory
  std::uint64_t generation_hash = 0;
  bool dead = false;  // closed, or a failed publication left it open what is live

  io::GroupCommit<Item> queue;
  std::mutex compaction_mutex;

 private:
  Result<void> commit(std::span<Item* const> batch);
  Result<void> submit(std::span<Item> items);
  Result<void> read_map();
  Result<void> write_back(const WriteBackPlan& plan);
};

}  // namespace varve::arena
