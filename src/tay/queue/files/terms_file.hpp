// SPDX-License-Identifier: MIT OR Apache-2.0
// The locks and expiries of jobs and schedules, for which the format has no room. They are in a
// file in the store's root, which the original engine ignores; docs/spec/tay.md has its bytes.
//
// 1. An entry is appended to the file and to its second copy. Both are synced before the log gets
//    the entry's job, so no job exists without its terms.
// 2. A reader takes the intact entries of both, so damage to either loses nothing. Of the entries
//    of one job, that with the highest sequence counts.
// 3. Each entry names the sequences that were durable when it was written. One that both files lack
//    is therefore damage, and any other gap is an unfinished write.
// 4. A writer replaces both files if they differ, and after a compaction.
// 5. Flags and types of records that this release does not know are kept as long as their job.
#pragma once

#include <map>
#include <memory>
#include <string_view>
#include <tuple>
#include <vector>

#include "tay/payload/job_options.hpp"
#include "tay/state/job_table.hpp"
#include "varve/file_system.hpp"

namespace varve::tay {

// In the place of `inserted_at`, for the terms that a schedule gives its jobs.
inline constexpr std::uint64_t k_of_schedule = k_nil;

// Keeps all entries in memory. Not thread-safe.
class TermsFile {
 public:
  // `root` outlives the object. Changes need the store's lock.
  explicit TermsFile(io::Directory& root) : root_(&root) {}

  // Reads the files, unless that has been done. Changes nothing. It succeeds also if entries are
  // lost, or if one of the two files is unreadable.
  Result<void> load();
  // ErrorCode::damaged, reason `damaged_terms`, if load() has found that entries are lost.
  Result<void> check() const;
  // Whether only the second copy has some durable entries.
  bool relies_on_copy() const { return relies_on_copy_; }

  // Null if there are none. Valid until the next change.
  const JobTerms* find(const Id& id, std::uint64_t inserted_at) const;
  const JobTerms* find(const Job& job) const { return find(job.id, job.inserted_at); }

  // Durable after sync(). A failure changes nothing.
  Result<void> put(const Id& id, std::uint64_t inserted_at, const JobTerms& terms);
  Result<void> sync();
  // Makes the two files equal and intact, if they are not.
  Result<void> renew();
  // Drops the entries of the jobs that are not in `jobs`.
  Result<void> shrink(const JobTable& jobs);
  // Writes the entries into the root of another store, durably.
  Result<void> copy_to(io::Directory& root) const;

 private:
  // A job's id, and the type and schema of a record.
  using Key = std::tuple<Id, std::uint8_t, std::uint8_t>;
  struct Entry {
    std::uint64_t sequence = 0;
    std::uint64_t inserted_at = 0;
    JobTerms terms = {};
    std::uint64_t unknown_flags = 0;
    std::string unknown_body = {};  // of an unknown type or schema: the payload after its head
  };
  // The sequences from `first` to `durable` must exist.
  struct Extent {
    std::uint64_t first = 1;
    std::uint64_t durable = 0;
  };
  static Key terms_key(const Id& id);
  static void encode(const Key& key, const Entry& entry, const Extent& extent, Bytes& out);
  // `body` is the payload after its head. False if it is not valid.
  static bool decode_body(const Key& key, std::string_view body, Entry& entry);
  // Adds the sequences of the file's intact entries, and returns their size.
  std::uint64_t take_entries(std::string_view bytes, std::vector<std::uint64_t>& sequences);
  bool covers_extent(std::vector<std::uint64_t>& sequences) const;
  Bytes encode_all(const Extent& extent) const;
  Result<void> open_files();

  io::Directory* root_;
  std::map<Key, Entry> entries_;
  Extent extent_;
  std::uint64_t last_sequence_ = 0;
  std::uint64_t size_ = 0;
  std::unique_ptr<io::File> file_;  // both are open from the first put()
  std::unique_ptr<io::File> copy_;
  bool is_loaded_ = false;
  bool is_synced_ = true;
  bool needs_renewal_ = false;
  bool has_lost_entries_ = false;
  bool relies_on_copy_ = false;
};

// False also if that cannot be determined.
bool has_lost_terms(io::Directory& root);
// Only for their errors.
Result<void> read_both_terms_files(const io::Directory& root);

}  // namespace varve::tay
