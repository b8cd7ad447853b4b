// SPDX-License-Identifier: MIT OR Apache-2.0
#include "verbs/write/backup_follow.hpp"

#include <poll.h>
#include <sys/resource.h>

#include <fstream>
#include <optional>
#include <utility>

#include "base/format.hpp"
#include "cli/exit_codes.hpp"
#include "cli/interrupt.hpp"
#include "engine/backup/backup_name.hpp"
#include "model/consequences.hpp"
#include "store/backup/backup_follower.hpp"
#include "terminal/numbers.hpp"
#include "verbs/write/write_report.hpp"

namespace varve::cli {

namespace {

// What the process has passed to write(). The count in `used` is the second choice, because it has
// whole pages of the cache, which can be 2 MiB for one patched block.
std::uint64_t bytes_written_so_far(const rusage& used) {
  std::ifstream counters("/proc/self/io");
  std::string name;
  for (std::uint64_t count = 0; counters >> name >> count;) {
    if (name == "wchar:") {
      return count;
    }
  }
  constexpr std::uint64_t k_accounted_block_bytes = 512;
  return static_cast<std::uint64_t>(used.ru_oublock) * k_accounted_block_bytes;
}

class FollowingSession final : public store::FollowerHost {
 public:
  FollowingSession(Session& session, const Target& target, const store::BackupSeries& series)
      : session_(session), target_(target), series_(series) {}

  bool wait(std::chrono::microseconds time) override {
    if (SignalGuard::pending() == 0) {  // one that comes now interrupts the call
      const auto rounded = std::chrono::ceil<std::chrono::milliseconds>(time);
      ::poll(nullptr, 0, static_cast<int>(rounded.count()));
    }
    return SignalGuard::pending() == 0;
  }

  store::BackupCost spent() override {
    rusage used{};
    ::getrusage(RUSAGE_SELF, &used);
    return {std::chrono::seconds(used.ru_utime.tv_sec + used.ru_stime.tv_sec) +
                std::chrono::microseconds(used.ru_utime.tv_usec + used.ru_stime.tv_usec),
            bytes_written_so_far(used)};
  }

  void report(const Result<WriteReport>& run, std::chrono::microseconds wait) override {
    if (run) {
      report_backup(*run, std::chrono::duration<double>(wait).count());
    } else {
      report_failure(run.error());
    }
    session_.out().flush();
    session_.err().flush();
  }

 private:
  void report_backup(WriteReport report, double interval_s) {
    if (std::exchange(failure_, std::nullopt)) {
      session_.message("the backups succeed again");
    }
    if (const Json* const warning = report.detail.find("warning")) {
      session_.warn_once(*warning->as_text());
    }
    note_new_series(report, series_);
    if (session_.json()) {
      report.detail.set("interval_s", interval_s);
      print_write_report(session_, target_, report);
      return;
    }
    if (printed_interval_s_ == 0) {
      model::remove_member(report.detail, "warning");
      print_write_report(session_, target_, report);
    }
    if (interval_s > 2 * printed_interval_s_) {  // which limits a service's log to a few lines
      printed_interval_s_ = interval_s;
      session_.out().print(base::format("following {}: a backup every {} while it changes\n",
                                        terminal::printable(target_.path),
                                        terminal::human_seconds(interval_s)));
    }
  }

  // Its text differs from run to run, since it names the new backup.
  void report_failure(const Error& error) {
    const bool is_known = failure_ && failure_->code == error.code &&
                          failure_->system_errno == error.system_errno &&
                          (error.system_errno != 0 || failure_->reason == error.reason);
    if (!is_known) {
      session_.report(error, target_.path);
    }
    failure_ = error;
  }

  Session& session_;
  const Target& target_;
  const store::BackupSeries& series_;
  std::optional<Error> failure_;  // of the last run
  double printed_interval_s_ = 0;
};

}  // namespace

// A new series where one was expected may mean that the backup volume is not mounted.
void note_new_series(WriteReport& report, const store::BackupSeries& series) {
  const Json* const target = report.detail.find("target");
  const std::string* const place = target != nullptr ? target->as_text() : nullptr;
  const auto name =
      place != nullptr ? model::parse_backup_name(io::split_path(*place).name) : std::nullopt;
  if (name && name->number == 1) {
    report.detail.set("series", "new: this is the store's first backup in " + series.directory);
  }
}

Result<int> follow_with_backups(Session& session, const Target& target,
                                const store::BackupSeries& series) {
  if (session.has("dry-run")) {
    return usage_error("backup: --follow cannot be combined with --dry-run");
  }
  const SignalGuard signals;
  FollowingSession host(session, target, series);
  VARVE_TRY(store::follow_into(*target.format, session.context().files, target.path, series,
                               write_request(session, target), host));
  return k_done;
}

}  // namespace varve::cli
