// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/backup/backup_follower.hpp"

#include <algorithm>
#include <cerrno>
#include <map>
#include <optional>
#include <ranges>
#include <utility>

#include "base/ensure.hpp"
#include "engine/files/tree_walk.hpp"
#include "io/disk_reserve.hpp"
#include "io/same_state.hpp"

namespace varve::store {

namespace {

// The regular files of a store by their paths in it. A store that is one file has the empty path.
using FileStates = std::map<std::string, io::FileIdentity>;

Result<FileStates> read_file_states(io::FileSystem& files, const std::string& path) {
  VARVE_ASSIGN(const io::FileIdentity top, files.identity_of(path));
  if (top.type != io::FileType::directory) {
    return FileStates{{"", top}};
  }
  VARVE_ASSIGN(const auto root, files.open_directory(path));
  const auto take_all = [](const model::TreeEntry&) { return model::Treatment{}; };
  VARVE_ASSIGN(const auto survey, model::survey_tree(*root, take_all, model::Unreadable::leave));
  FileStates states;
  for (const model::TreeSurvey::Item& item : survey.items) {
    if (item.entry.is_file()) {
      states.emplace(item.entry.path, item.entry.identity);
    }
  }
  return states;
}

bool are_same_states(const FileStates& a, const FileStates& b) {
  return std::ranges::equal(a, b, [](const auto& one, const auto& other) {
    return one.first == other.first && io::same_state(one.second, other.second);
  });
}

std::uint64_t bytes_grown(const FileStates& before, const FileStates& now) {
  std::uint64_t bytes = 0;
  for (const auto& [path, file] : now) {
    const auto old = before.find(path);
    const bool is_new = old == before.end() || !old->second.same_object(file);
    bytes += file.size_bytes - (is_new ? 0 : std::min(old->second.size_bytes, file.size_bytes));
  }
  return bytes;
}

// A write changes a file's time only if the clock of its file system has advanced since the last.
std::chrono::microseconds file_clock_tick(const FileStates& states) {
  constexpr std::chrono::milliseconds k_usual_tick{20};
  constexpr std::chrono::seconds k_coarse_tick{2};  // FAT's
  const auto has_fraction = [](const io::FileIdentity& file) {
    return file.changed_ns % std::nano::den != 0;
  };
  if (std::ranges::any_of(states | std::views::values, has_fraction) || states.empty()) {
    return k_usual_tick;
  }
  return k_coarse_tick;
}

bool is_brief_obstacle(const Error& error) {
  return io::is_out_of_space(error) || error.code == ErrorCode::locked;
}

bool is_missing_store(const Error& error) {
  return error.system_errno == ENOENT || error.code == ErrorCode::not_a_store;
}

BackupSeries thinned_by_slots(BackupSeries series) {
  constexpr std::uint64_t k_default_slots = 12;
  // A reader that has just listed the directory can still open the backup that was the newest.
  constexpr std::uint64_t k_newest_backups = 2;
  if (!series.keep_last && !series.keep_daily) {
    series.keep_daily = UINT64_MAX;
  }
  series.keep_slots = series.keep_last.value_or(k_default_slots);
  series.keep_last = k_newest_backups;
  return series;
}

class BackupFollower {
 public:
  BackupFollower(const Format& format, io::FileSystem& files, const std::string& path,
                 const BackupSeries& series, const WriteRequest& request, FollowerHost& host)
      : format_(format),
        files_(files),
        path_(path),
        series_(thinned_by_slots(series)),
        request_(request),
        host_(host),
        clock_(request.environment != nullptr ? *request.environment : io::system_environment()) {}

  Result<void> follow() {
    VARVE_ENSURE(!request_.dry_run);
    VARVE_ASSIGN(device_, directory_device());
    for (;;) {
      VARVE_TRY(require_same_device());
      if (const std::optional<FileStates> states = states_if_due()) {
        if (!host_.wait(file_clock_tick(*states))) {
          return {};
        }
        VARVE_TRY(require_same_device());
        VARVE_TRY(back_up(*states));
      }
      if (!host_.wait(std::clamp<Time>(next_check_ - now(), Time(0), k_min_backup_wait))) {
        return {};
      }
    }
  }

 private:
  using Time = std::chrono::microseconds;

  Time now() const {
    return std::chrono::duration_cast<Time>(std::chrono::nanoseconds(clock_.monotonic_ns()));
  }

  BackupCost cost_since(const BackupCost& before) const {
    const BackupCost total = host_.spent();
    return {total.processor_time - before.processor_time,
            total.written_bytes - std::min(total.written_bytes, before.written_bytes)};
  }

  // A directory that is missing will be created in its parent.
  Result<std::uint64_t> directory_device() const {
    auto found = files_.identity_of(series_.directory);
    if (!found && found.error().system_errno == ENOENT) {
      found = files_.identity_of(io::split_path(series_.directory).parent);
    }
    VARVE_TRY(found);
    return found->device;
  }

  Result<void> require_same_device() const {
    const Result<std::uint64_t> device = directory_device();
    if (device == device_) {
      return {};
    }
    return fail(ErrorCode::io, "backup-directory-changed",
                (device ? "the directory is on another file system than at the start"
                        : "the directory cannot be reached (" + device.error().text() + ')') +
                    ", so the backups have stopped; mount its disk, and start the command again",
                series_.directory);
  }

  bool was_store_replaced() const {
    const auto top = files_.identity_of(path_);
    return top && !top->same_object(*failed_store_);
  }

  // The store's files if a run is due. A store that cannot be listed has none, and the run says
  // why.
  std::optional<FileStates> states_if_due() {
    if (now() < next_check_ && !(failed_store_ && was_store_replaced())) {
      return std::nullopt;
    }
    const BackupCost before = host_.spent();
    Result<FileStates> states = read_file_states(files_, path_);
    if (!states) {
      return FileStates();
    }
    if (has_succeeded_ && now() < deadline_ && are_same_states(*states, backed_up_)) {
      next_check_ = std::min(now() + wait_for_cost(cost_since(before)), deadline_);
      return std::nullopt;
    }
    return *std::move(states);
  }

  Result<void> back_up(const FileStates& states) {
    const auto top = files_.identity_of(path_);
    const BackupCost before = host_.spent();
    const Result<WriteReport> run = backup_into(format_, files_, path_, series_, request_);
    const BackupCost cost = cost_since(before);
    const bool is_first = !std::exchange(has_run_, true);
    has_succeeded_ = run.has_value();
    failed_store_.reset();
    Time wait = k_max_backup_wait;
    if (run) {
      wait = pace_.wait_after(cost, bytes_grown(backed_up_, states));
      backed_up_ = states;
    } else {
      VARVE_TRY(require_same_device());
      const Error& error = run.error();
      if (is_first && !is_brief_obstacle(error) && error.code != ErrorCode::damaged &&
          error.reason != k_unverified_reason) {
        return std::unexpected(error);
      }
      if (is_brief_obstacle(error) || is_missing_store(error)) {
        wait = wait_for_cost(cost);
      } else {
        failed_store_ = top.value_or(io::FileIdentity());
      }
    }
    next_check_ = now() + wait;
    deadline_ = now() + k_max_backup_wait;
    host_.report(run, wait);
    return {};
  }

  const Format& format_;
  io::FileSystem& files_;
  const std::string& path_;
  const BackupSeries series_;
  const WriteRequest& request_;
  FollowerHost& host_;
  io::Environment& clock_;
  std::uint64_t device_ = 0;  // of the directory
  BackupPace pace_;
  bool has_run_ = false;
  bool has_succeeded_ = false;  // in the last run
  FileStates backed_up_;        // before the last run that has succeeded
  // The store's file or directory while the follower waits for its repair.
  std::optional<io::FileIdentity> failed_store_;
  Time next_check_{0};
  Time deadline_{0};  // of the next run, even if nothing has changed
};

}  // namespace

Result<void> follow_into(const Format& format, io::FileSystem& files, const std::string& path,
                         const BackupSeries& series, const WriteRequest& request,
                         FollowerHost& host) {
  return BackupFollower(format, files, path, series, request, host).follow();
}

}  // namespace varve::store
