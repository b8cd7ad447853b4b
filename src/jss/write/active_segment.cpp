// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/write/active_segment.hpp"

#include <cerrno>
#include <chrono>
#include <thread>
#include <utility>

#include "io/take_after.hpp"
#include "io/watched_file.hpp"
#include "jss/codec/names.hpp"
#include "jss/read/segment_directory.hpp"

namespace varve::jss {

namespace {

// A new file under a temporary name, locked so that nobody clears it away as a leftover. Before the
// lock is taken somebody may have done so (a compaction that begins): then another one is made.
// The pauses, four seconds in all, outlast a compaction that is preempted while it has the lock.
Result<io::StagedFile> stage(io::Directory& directory, const std::string& name) {
  constexpr int k_attempts = 12;
  for (int attempt = 0; attempt < k_attempts; ++attempt) {
    if (attempt != 0) {
      std::this_thread::sleep_for(std::chrono::milliseconds(1 << attempt));
    }
    VARVE_TRY(remove_leftover(directory, name, false));
    auto staged = io::StagedFile::create(directory, name);
    if (!staged) {
      if (staged.error().system_errno != EEXIST) {
        return staged;
      }
      continue;
    }
    if (auto locked = staged->file().lock(io::LockKind::exclusive); locked) {
      VARVE_ASSIGN(const bool ours, is_named(directory, name, staged->file()));
      if (ours) {
        return staged;
      }
    } else if (locked.error().code != ErrorCode::locked) {
      return std::unexpected(std::move(locked).error());
    }
    staged->keep();  // what has the name by now may be another writer's
  }
  return fail(ErrorCode::locked, "staging",
              "another writer is creating the segment; if none runs, " + name +
                  " is the only copy of a lost one, so remove the last suffix from its name",
              directory.path());
}

}  // namespace

Result<std::unique_ptr<ActiveSegment>> ActiveSegment::create(io::Directory& directory,
                                                             std::string name) {
  VARVE_ASSIGN(auto staged, stage(directory, name + std::string(k_temporary_suffix)));
  // Keeps a descriptor for the second handle, so that a lack of them leaves no segment.
  VARVE_ASSIGN(auto spare, directory.open_file(staged.name(), io::OpenMode::read));
  if (const std::uint64_t number = segment_number(name).value_or(0); number != 0) {
    VARVE_TRY(
        io::take_after(staged.file(), directory, *segment_name(number - 1), io::MadeFor::writing));
  }
  VARVE_TRY(staged.file().write_at(active_header(), 0));
  VARVE_TRY(staged.publish(name, io::Replace::no_under_lock));
  spare.reset();
  // The staged handle keeps the lock: whoever got in between would be overwritten. Errors of this
  // one tell the name that the file has now.
  VARVE_ASSIGN(auto file, directory.open_file(name, io::OpenMode::read_write));
  VARVE_ASSIGN(file, io::watch_for_replacement(std::move(file)));
  std::unique_ptr<ActiveSegment> active(
      new ActiveSegment(directory, std::move(name), std::move(file)));
  active->staged_.emplace(std::move(staged));
  return active;
}

Result<std::unique_ptr<ActiveSegment>> ActiveSegment::resume(io::Directory& directory,
                                                             std::string name, unsigned threads,
                                                             const RowsBefore& before) {
  VARVE_ASSIGN(auto file, directory.open_file(name, io::OpenMode::read_write));
  VARVE_TRY(file->lock(io::LockKind::exclusive));
  VARVE_ASSIGN(const auto segment, SegmentFile::open(directory, name));
  VARVE_ASSIGN(RecoveryDecision decision,
               decide_recovery(*segment, {.threads = threads, .complete_seals = false}));
  if (decision.summary.event_count() != 0) {
    VARVE_TRY(check_ascent(before, name, decision.summary.min_seq()));
  }
  VARVE_TRY(apply_recovery(directory, *segment, *file, decision));
  // A writer before us may have ended before it made the file's name durable, or its last rows:
  // what we build on must be so first.
  VARVE_TRY(directory.sync());
  VARVE_ASSIGN(file, io::watch_for_replacement(std::move(file)));
  std::unique_ptr<ActiveSegment> active(
      new ActiveSegment(directory, std::move(name), std::move(file)));
  active->end_ = decision.frames_end;
  active->summary_ = std::exchange(decision.summary, {});
  active->synced_ = decision.step != RecoveryStep::none;
  active->recovered_ = std::move(decision);
  return active;
}

void ActiveSegment::add(const PressedBlock& block) {
  IndexEntry entry = block.entry;
  entry.offset = end_ + pending_.size();
  summary_.add(block.summary, entry);
  pending_.insert(pending_.end(), block.bytes.begin(), block.bytes.end());
}

Result<void> ActiveSegment::write() {
  if (pending_.empty()) {
    return {};
  }
  VARVE_TRY(file_->write_at(pending_, end_));
  end_ += pending_.size();
  pending_.clear();
  synced_ = false;
  return {};
}

Result<void> ActiveSegment::sync() {
  VARVE_TRY(write());
  if (!synced_) {
    VARVE_TRY(file_->data_sync());
    synced_ = true;
  }
  return {};
}

void ActiveSegment::undo_seal(bool header_touched) {
  // Through another handle, since this one refuses to write after the failure. Whatever fails here
  // is for recovery to deal with. The header goes first: a sealed one without a footer is refused.
  auto file = directory_.open_file(name_, io::OpenMode::read_write);
  if (!file) {
    return;
  }
  if (header_touched && (!(*file)->write_at(active_header(), 0) || !(*file)->sync())) {
    return;
  }
  if ((*file)->truncate(end_)) {
    (void)(*file)->sync();
  }
}

Result<SealedParts> ActiveSegment::seal() {
  // Frames first: a footer must never be durable before what it describes.
  VARVE_TRY(sync());
  base::ZstdEncoder encoder(k_compression_level);
  VARVE_ASSIGN(SealedParts parts, encode_footer(summary_, end_, envelope_of(summary_), encoder));
  if (auto written = file_->write_at(parts.footer, end_); !written) {
    undo_seal(false);
    return std::unexpected(std::move(written).error());
  }
  VARVE_TRY(file_->data_sync());
  if (auto written = file_->write_at(parts.header_bytes, 0); !written) {
    undo_seal(true);
    return std::unexpected(std::move(written).error());
  }
  VARVE_TRY(file_->data_sync());
  return parts;
}

}  // namespace varve::jss
