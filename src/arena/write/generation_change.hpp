// SPDX-License-Identifier: MIT OR Apache-2.0
// Replacing the live generation while appends continue (section 13). The steps are those of the
// section; the order of what is made durable when is the point of it. A compaction and a trim
// differ in what they put into the new generation.
#pragma once

#include <functional>

#include "arena/read/log_frames.hpp"
#include "arena/write/earlier_remains.hpp"
#include "arena/write/journal.hpp"
#include "engine/files/safe_change.hpp"
#include "io/publish.hpp"

namespace varve::arena {

// The caller holds compaction_mutex. Destruction removes a generation that was not published.
class GenerationChange {
 public:
  explicit GenerationChange(Journal::Impl& journal) : journal_(journal) {}
  virtual ~GenerationChange();
  GenerationChange(const GenerationChange&) = delete;
  GenerationChange& operator=(const GenerationChange&) = delete;

  Result<CompactionReport> run();

 protected:
  // run() calls these in this order.
  virtual Result<void> check_hidden_frames() = 0;
  virtual Result<void> frozen() VARVE_REQUIRES(journal_.tail_mutex) = 0;
  virtual std::string new_name(std::uint64_t process, std::uint64_t nanos) const = 0;
  virtual Result<void> fill() = 0;
  virtual Result<void> verify() = 0;
  virtual Result<void> finish() VARVE_REQUIRES(journal_.tail_mutex);
  // Appends to `bytes` what the new log gets for a frame of the old.
  virtual Result<void> carry(const StoredFrame& frame, base::Bytes& bytes) = 0;
  // How far to carry over.
  virtual LogPlace end_to_carry() const VARVE_REQUIRES(journal_.tail_mutex) {
    return journal_.writer->end();
  }

  io::Directory& arena() { return *journal_.map.arena; }
  const Geometry& geometry() const { return journal_.map.geometry; }
  Result<void> look_behind_ends(LogPlace first, std::size_t last);
  Result<void> begin_writer(std::uint32_t segment);
  Result<void> add_frame(base::ByteSpan frame, bool seq_jumps = false);
  Result<std::uint64_t> carry_to(LogPlace to);
  Result<void> read_back(const std::function<Result<void>(const StoredFrame&)>& confirm);
  Result<void> verify_new();
  Result<void> catch_up();

  Journal::Impl& journal_;
  CompactionReport report_;
  std::unique_ptr<io::Directory> old_;
  LogPlace carried_;                    // of the old log: all before it is in the new one
  std::unique_ptr<io::Directory> new_;  // the following members describe this one
  std::string name_;
  std::unique_ptr<LogWriter> writer_;
  RecordIndex index_;
  std::uint64_t records_ = 0;
  FirstRecord start_;
  LogPlace verified_;
  bool notes_committed_end_ = journal_.options.keep_valid_prefix;
  // Leaves out the syncs on which no record depends: those of committed_end, and of the removals.
  bool is_urgent_ = false;

 private:
  std::uint64_t global(LogPlace place) const {
    return geometry().global_offset(place.segment, place.offset);
  }
  std::string in_store(const std::string& name) const { return journal_.map.arena_prefix + name; }
  const StoreMap& old_map() const { return remapped_ ? *remapped_ : journal_.map; }
  Result<std::vector<model::Removal>> check();
  Result<void> check_old_directory() VARVE_REQUIRES(journal_.tail_mutex);
  Result<void> freeze();
  Result<void> make_generation();
  Result<void> write_manifest();
  Result<void> stage_pointer(const std::string& name);
  Result<void> write_small_file(std::string_view name, std::string_view text);
  Result<void> save_remains();
  Result<void> take_over();
  Result<void> switch_generation() VARVE_REQUIRES(journal_.tail_mutex);
  void warn_if_failed(const Result<void>& outcome);
  void remove(const model::Removal& removal);
  void remove_late_segments(const std::vector<model::Removal>& listed);

  std::optional<StoreMap> remapped_;
  std::vector<EarlierRemains> remains_;
  std::uint32_t old_last_segment_ = 0;
  std::optional<io::StagedFile> pointer_;  // the new CURRENT; marks `name_` as unpublished
  bool published_ = false;
};

}  // namespace varve::arena
