// SPDX-License-Identifier: MIT OR Apache-2.0
// `recover`: section 14.2 on what is not sealed.
#include <algorithm>
#include <iterator>
#include <optional>
#include <utility>
#include <vector>

#include "base/assert.hpp"
#include "jss/admin/intact_segments.hpp"
#include "jss/admin/salvage_gaps.hpp"
#include "jss/codec/names.hpp"
#include "jss/commands/append.hpp"
#include "jss/commands/view.hpp"
#include "jss/read/segment_directory.hpp"
#include "jss/write/cut_tail.hpp"
#include "jss/write/recovery.hpp"
#include "jss/write/seq_resumption.hpp"
#include "model/consequences.hpp"
#include "model/newer_data.hpp"

namespace varve::jss {

namespace {

// The segments that recovery looks at: those that are not sealed.
Result<std::vector<std::string>> active_names(const StorePlace& place) {
  std::vector<std::string> names;
  if (!place.is_archive()) {
    VARVE_ASSIGN(const bool active,
                 last_is_active(*place.directory, {{0, *place.single_file, {}}}));
    if (active) {
      names.push_back(*place.single_file);
    }
    return names;
  }
  VARVE_ASSIGN(const auto segments, list_segments(*place.directory));
  for (const NumberedSegment& segment : segments) {
    VARVE_ASSIGN(const auto opened, SegmentFile::open(*place.directory, segment.name));
    VARVE_ASSIGN(const bool unborn, is_unborn(*opened));
    VARVE_ASSIGN(const SegmentHead head, read_head(*opened));
    if (unborn || head.state == SegmentState::active) {
      names.push_back(segment.name);
    }
  }
  return names;
}

// So that nothing is read in vain, nor called hurt, while somebody writes.
Result<void> refuse_writer(const StorePlace& place, const std::vector<std::string>& active) {
  for (const std::string& name : active) {
    VARVE_ASSIGN(const auto file, place.directory->open_file(name, io::OpenMode::read_write));
    VARVE_TRY(file->lock(io::LockKind::exclusive));
  }
  return {};
}

// Keeps the first damage that a check finds in other than these files. Where there are none, so
// that the check is all there is to do, also what it could not look at.
class DamageElsewhere final : public FindingSink {
 public:
  explicit DamageElsewhere(std::vector<std::string> files) : files_(std::move(files)) {}
  void add(Finding finding) override {
    const bool counts = finding.verdict == Verdict::damaged ||
                        (finding.verdict == Verdict::unknown && files_.empty());
    if (!error_ && finding.severity == Severity::error && counts &&
        std::ranges::find(files_, finding.file) == files_.end()) {
      error_ = finding.is_newer ? model::newer_data_error(finding) : to_error(finding);
    }
  }
  const std::optional<Error>& error() const { return error_; }

 private:
  std::vector<std::string> files_;
  std::optional<Error> error_;
};

// Opening looks at the last segment alone, to be fast. Who asks for a recovery wants to know that
// the store is sound afterwards. What is active is checked when it is recovered.
Result<void> refuse_damage(io::FileSystem& files, const std::string& path,
                           std::vector<std::string> active, const WriteRequest& request) {
  VARVE_ASSIGN(auto archive, Archive::open(files, path));
  VerifyRequest check;
  check.threads = request.threads;
  OpenOptions options;
  options.max_memory_bytes = request.max_memory_bytes;
  DamageElsewhere damage(std::move(active));
  VARVE_TRY(View(std::move(archive), std::move(options)).verify(check, damage));
  return damage.error() ? Result<void>(std::unexpected(*damage.error())) : Result<void>();
}

std::string_view word_of(TailState tail) {
  switch (tail) {
    case TailState::whole:
      return "whole";
    case TailState::torn:
      return "torn";
    case TailState::zero:
      return "zero";
    case TailState::orphaned_footer:
      return "orphaned-footer";
    case TailState::unreadable:
      return "unreadable";
  }
  return "unreadable";
}

// Recovers one segment; gives what is told about it.
Result<Json> recover_segment(const StorePlace& place, const std::string& name,
                             const WriteRequest& request, WriteReport& report) {
  std::unique_ptr<io::File> writing;
  if (!request.dry_run) {
    VARVE_ASSIGN(writing, place.directory->open_file(name, io::OpenMode::read_write));
    VARVE_TRY(writing->lock(io::LockKind::exclusive));
  }
  VARVE_ASSIGN(const auto segment, SegmentFile::open(*place.directory, name));
  VARVE_ASSIGN(RecoveryDecision decision,
               decide_recovery(*segment, {.threads = request.threads, .complete_seals = true}));
  if (writing) {
    VARVE_TRY(apply_recovery(*place.directory, *segment, *writing, decision));
  }
  if (decision.tail == TailState::torn && place.is_archive()) {
    model::add_consequence(report.detail, unfinished_end());
  }
  const std::string shown = place.is_archive() ? place.prefix + name : std::string();
  std::ranges::move(actions_of(name, shown, decision), std::back_inserter(report.actions));
  return std::move(Json::object()
                       .set("file", shown)
                       .set("tail", word_of(decision.tail))
                       .set("step", to_text(decision.step))
                       .set("rows", decision.summary.event_count())
                       .set("rows_end", decision.frames_end));
}

enum class SealedSegments : std::uint8_t { verified, unchecked };

Result<WriteReport> recover_active_segments(io::FileSystem& files, const std::string& path,
                                            const WriteRequest& request, SealedSegments sealed) {
  WriteReport report;
  report.dry_run = request.dry_run;
  VARVE_ASSIGN(const StorePlace place, open_place_to_write(files, path));
  VARVE_TRY(refuse_emptied_segment(place));
  VARVE_ASSIGN(const auto names, active_names(place));
  if (!request.dry_run) {
    VARVE_TRY(refuse_writer(place, names));
  }
  if (sealed == SealedSegments::verified && (place.is_archive() || names.empty())) {
    std::vector<std::string> active;
    for (const std::string& name : names) {
      active.push_back(place.prefix + name);
    }
    VARVE_TRY(refuse_damage(files, path, std::move(active), request));
  }
  Json segments = Json::array();
  for (const std::string& name : names) {
    VARVE_ASSIGN(Json told, recover_segment(place, name, request, report));
    segments.push(std::move(told));
  }
  report.detail.set("segments", std::move(segments));
  if (place.is_archive()) {
    VARVE_ASSIGN(const auto removed, remove_temporaries(*place.directory, request.dry_run));
    for (const std::string& name : removed) {
      report.actions.push_back({place.prefix + name, "remove", 0, 0});
    }
  }
  return report;
}

}  // namespace

Result<WriteReport> recover_store(io::FileSystem& files, const std::string& path,
                                  const WriteRequest& request) {
  return recover_active_segments(files, path, request, SealedSegments::verified);
}

Result<WriteReport> recover_unchecked(io::FileSystem& files, const std::string& path,
                                      const WriteRequest& dry_run) {
  VARVE_ASSERT(dry_run.dry_run);
  return recover_active_segments(files, path, dry_run, SealedSegments::unchecked);
}

}  // namespace varve::jss
