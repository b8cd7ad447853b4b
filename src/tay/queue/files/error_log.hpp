// SPDX-License-Identifier: MIT OR Apache-2.0
// The errors of jobs, and the server's notes. The format has no place for them, so they are kept in
// a file in the store's root, where the original engine ignores regular files. Each entry is framed
// like a log record. That of a job's last error is:
//
//   job id (16) | inserted_at (8) | at (8) | attempt (4) | message size (4) | message | traceback
//
// The last entry of a job counts; `inserted_at` distinguishes jobs that use the same id. Bytes that
// are not an entry are skipped.
//
// Each of a job's recent attempts has an entry too, whose type is its place in a ring:
//
//   job id (16) | inserted_at, started_at, ended_at (8 each) | attempt, is_by_server, worker size,
//   message size (4 each) | worker | message | traceback
//
// Records of other types are notes: a key (16) and some numbers (8 each) that the format cannot
// store, such as the owners of runs and the state of schedules; see notes.hpp.
//
// An append outlasts the process, but not a power failure. Only a longer lease and an operator's
// cancellation of a withdrawn schedule call sync(). Every reader of another note therefore needs a
// safe answer for its absence.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "tay/queue/files/notes.hpp"
#include "tay/state/job_table.hpp"
#include "varve/file_system.hpp"

namespace varve::tay {

inline constexpr std::uint8_t k_max_kept_attempts = 10;

struct JobAttempt {
  std::uint32_t attempt = 0;
  std::uint64_t started_at_ms = 0;  // which names the run
  std::uint64_t ended_at_ms = 0;
  std::string worker = {};
  std::string message = {};  // empty after a success
  std::string traceback = {};
  bool is_by_server = false;  // the worker did not report this end, and may explain it later
};

// Holds only the positions in memory. Not thread-safe.
class ErrorLog {
 public:
  // `root` outlives the object. Changes need the store's lock.
  explicit ErrorLog(io::Directory& root) : root_(&root) {}

  // Indexes the file, if there is one and that has not been done; with `jobs`, only their entries.
  Result<void> load(const JobTable* jobs);
  std::optional<JobError> find(const Id& id, std::uint64_t inserted_at) const;
  // The size of the entry that find() would read; 0 if there is none. Quick for such a job.
  std::uint32_t error_bytes(const Id& id) const;
  // Cuts each text to 8 KiB, and replaces the bytes of one that is not UTF-8.
  Result<void> put(const Job& job, const JobError& error);
  // The oldest first.
  std::vector<JobAttempt> attempts(const Id& id, std::uint64_t inserted_at) const;
  // Replaces the entry of the same run, or else the oldest of too many. Cuts the texts.
  Result<void> put_attempt(const Job& job, const JobAttempt& attempt);
  // `Note` is one of the structs in notes.hpp. Unset if there is none, or it was cleared.
  template <class Note>
  std::optional<Note> find_note(const Id& key) const {
    const std::vector<std::uint64_t> stored = find_numbers(Note::k_type, key);
    if (stored.size() < k_required_numbers<Note>) {
      return std::nullopt;
    }
    NoteNumbers<Note> numbers{};
    std::copy_n(stored.begin(), std::min(stored.size(), numbers.size()), numbers.begin());
    return std::bit_cast<Note>(numbers);
  }
  bool contains(NoteType type, const Id& key) const { return entries_.contains({key, type}); }
  // Costs a pass over all entries.
  std::vector<Id> keys_of(NoteType type) const;
  template <class Note>
  Result<void> put_note(const Id& key, const Note& note) {
    return put_numbers(Note::k_type, key, std::bit_cast<NoteNumbers<Note>>(note));
  }
  // Unlike forget(), this also holds for the next reader of the file.
  Result<void> clear_note(NoteType type, const Id& key) { return put_numbers(type, key, {}); }
  // Makes the entries durable. Only after one was put.
  Result<void> sync();
  // Everything about this job.
  void forget(const Id& id);
  void forget(NoteType type, const Id& key) { drop({key, type}); }
  // Copies the next part of the entries that still count to a new file, and finally replaces the
  // old one. Returns true when nothing is left to do. Other calls may come between two steps.
  Result<bool> shrink_step();

 private:
  using Key = std::pair<Id, NoteType>;
  struct Entry {
    std::array<std::uint64_t, 2> offset{};  // [side_] in the file; the other in its copy
    std::uint32_t bytes = 0;
  };
  using Take = std::function<void(std::uint64_t offset, ByteSpan frame, const Key& key)>;
  // Reads a part of the file from `offset`, and returns where the next part begins.
  Result<std::uint64_t> scan(std::uint64_t offset, const Take& take) const;
  void index(const Key& key, std::uint64_t offset, std::size_t bytes);
  void drop(const Key& key);
  std::vector<std::uint64_t> find_numbers(NoteType type, const Id& key) const;
  Result<void> put_numbers(NoteType type, const Id& key, std::span<const std::uint64_t> numbers);
  // The payload, which begins with the key's id; empty if there is none.
  Bytes read(const Key& key) const;
  // By their places in the ring.
  std::map<NoteType, JobAttempt> placed_attempts(const Id& id, std::uint64_t inserted_at) const;
  Result<void> open_for_append();
  Result<void> append(const Key& key, ByteSpan payload);
  Result<std::unique_ptr<io::File>> create(std::string_view name) const;
  Result<bool> copy_part();

  io::Directory* root_;
  bool loaded_ = false;
  std::unique_ptr<io::File> file_;
  bool is_open_for_append_ = false;
  std::map<Key, Entry> entries_;
  // The number of errors for each hash of an id; empty before the first.
  std::vector<std::uint32_t> error_counts_;
  std::size_t side_ = 0;
  std::uint64_t size_ = 0;
  std::uint64_t live_bytes_ = 0;
  std::unique_ptr<io::File> copy_;
  std::uint64_t copied_to_ = 0;  // in `file_`
  std::uint64_t copy_size_ = 0;
};

}  // namespace varve::tay
