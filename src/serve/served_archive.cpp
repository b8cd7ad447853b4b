// SPDX-License-Identifier: MIT OR Apache-2.0
#include "serve/served_archive.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <utility>

#include "base/interrupt.hpp"
#include "base/reasons.hpp"
#include "base/start_thread.hpp"
#include "io/same_state.hpp"
#include "io/settled.hpp"
#include "jss/codec/names.hpp"
#include "jss/read/segment_directory.hpp"
#include "jss/read/snapshot_plan.hpp"

namespace varve::serve {

namespace {

// How often sealed segments are looked at although the directory has not changed.
constexpr std::chrono::seconds k_look_at_all_every{2};

Result<jss::SegmentHead> head_of(const io::File& file, const io::FileIdentity& identity,
                                 const std::string& name) {
  std::array<std::byte, jss::k_header_bytes> first{};
  VARVE_ASSIGN(const std::size_t got, file.read_at(first, 0));
  return jss::parse_head({first.data(), got}, identity.size_bytes, name);
}

std::unexpected<Error> not_sealed(const std::string& name) {
  return fail(ErrorCode::not_a_store, reasons::k_segment_not_found,
              "there is no sealed segment " + name, name);
}

}  // namespace

std::string generation_text(const jss::Header& header) {
  return jss::checksum_text(header.checksum);
}

ServedArchive::ServedArchive(io::FileSystem& files, std::string path)
    : files_(files), path_(std::move(path)) {
  // What goes wrong is told to the first request that asks, which also loads if no thread starts.
  auto started = base::start_thread([this] {
    base::best_effort([this] { return list(); });
    loading_.store(false, std::memory_order_release);
  });
  if (started) {
    loader_ = *std::move(started);
  } else {
    loading_ = false;
  }
}

// A directory that was moved away or removed would go on to answer: with what it has, or as an
// archive without segments.
Result<void> ServedArchive::open_directory() {
  if (place_ != nullptr) {
    VARVE_ASSIGN(const bool there, jss::still_in_place(files_, *place_->directory));
    if (there) {
      return {};
    }
  }
  VARVE_ASSIGN(auto place, jss::open_place(files_, path_));
  place_ = std::make_shared<const jss::StorePlace>(std::move(place));
  settled_ = false;
  return {};
}

// Whether the list still is what a new look would give: renames change the directory, and a seal,
// which is done in place, changes a file that was not sealed. A copy over a sealed one changes that
// alone.
Result<bool> ServedArchive::still_true() {
  VARVE_ASSIGN(const auto identity, place_->directory->identity());
  if (list_ == nullptr || !settled_ || !io::same_state(identity, listed_identity_)) {
    return false;
  }
  const auto now = std::chrono::steady_clock::now();
  const bool all = now - all_looked_at_ >= k_look_at_all_every;
  for (const jss::Member& segment : list_->members()) {
    if (all || segment.head.state != jss::SegmentState::sealed) {
      const auto found = place_->directory->identity_of(segment.name);
      if (!found || !io::same_state(*found, segment.identity)) {
        return false;
      }
    }
  }
  all_looked_at_ = all ? now : all_looked_at_;
  return true;
}

Result<void> ServedArchive::relist() {
  settled_ = false;  // so that a failed listing is repeated
  VARVE_ASSIGN(listed_identity_, place_->directory->identity());
  const bool is_settled = io::is_settled(listed_identity_, io::system_environment().now_ns());
  VARVE_ASSIGN(auto fresh, jss::Archive::list(files_, place_, list_.get()));
  settled_ = is_settled;
  // The planners stay valid as long as the list is the same object.
  const auto same = [](const jss::Member& a, const jss::Member& b) {
    return a.label == b.label && io::same_state(a.identity, b.identity) && a.head.raw == b.head.raw;
  };
  if (list_ == nullptr || !std::ranges::equal(list_->members(), fresh->members(), same)) {
    list_ = std::move(fresh);
  }
  return {};
}

Result<std::shared_ptr<const jss::Archive>> ServedArchive::list() {
  const base::MutexLock lock(mutex_);
  VARVE_TRY(open_directory());
  VARVE_ASSIGN(const bool current, still_true());
  if (!current) {
    VARVE_TRY(relist());
  }
  return list_;
}

Result<ArchiveLosses> ServedArchive::losses() {
  const base::MutexLock lock(mutex_);
  VARVE_TRY(open_directory());
  ArchiveLosses out;
  if (!place_->single_file) {
    VARVE_ASSIGN(out.gaps, jss::read_gaps(*place_->directory));
    VARVE_ASSIGN(out.removed, jss::read_removed_segment(*place_->directory));
  }
  return out;
}

Result<ServedSegment> ServedArchive::open(const std::string& name) {
  std::shared_ptr<io::Directory> directory;
  {
    const base::MutexLock lock(mutex_);
    VARVE_TRY(open_directory());
    if (place_->single_file.value_or(name) != name) {
      return not_sealed(name);  // a neighbour of the one file that is served
    }
    directory = {place_, place_->directory.get()};
  }
  auto file = directory->open_file(name, io::OpenMode::read);
  if (!file) {
    const Error& error = file.error();
    const bool absent = error.system_errno == ENOENT || error.code == ErrorCode::invalid_argument;
    return absent ? Result<ServedSegment>(not_sealed(name)) : std::unexpected(error);
  }
  ServedSegment out{.file = *std::move(file), .identity = {}, .header = {}};
  VARVE_ASSIGN(out.identity, out.file->identity());
  VARVE_ASSIGN(const jss::SegmentHead head, head_of(*out.file, out.identity, name));
  if (head.state == jss::SegmentState::active) {
    return not_sealed(name);
  }
  if (head.state == jss::SegmentState::refused) {
    return fail(ErrorCode::damaged, head.fault->code, head.fault->message, name);
  }
  out.header = head.header;
  return out;
}

Result<jss::SnapshotPlan> ServedArchive::plan(const jss::SnapshotRequest& request,
                                              const jss::SnapshotLimits& limits) {
  VARVE_ASSIGN(const auto now, list());
  if (std::ranges::none_of(now->members(), [](const auto& s) {
        return s.number && s.head.state != jss::SegmentState::active;
      })) {
    return jss::SnapshotPlan{};  // an archive that has sealed nothing yet
  }
  std::unique_ptr<Planner> planner;
  {
    const base::MutexLock lock(planners_mutex_);
    if (!planners_.empty()) {
      planner = std::move(planners_.back());
      planners_.pop_back();
    }
  }
  if (planner == nullptr) {
    VARVE_ASSIGN(auto opened, jss::SnapshotPlanner::open(files_, path_));
    planner = std::make_unique<Planner>(now, std::move(opened));
  } else if (planner->list != now) {
    VARVE_TRY(planner->planner.refresh());
    planner->list = now;
  }
  auto plan = planner->planner.plan(request, limits);
  const base::MutexLock lock(planners_mutex_);
  planners_.push_back(std::move(planner));
  return plan;
}

}  // namespace varve::serve
