// SPDX-License-Identifier: MIT OR Apache-2.0
#include "feed/segment_check.hpp"

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <map>
#include <string>
#include <tuple>

#include "io/join.hpp"
#include "jss/format.hpp"

namespace varve::feed {

namespace {

// Shorter than the 36 hours that Bluesky's stream reaches back.
constexpr std::int64_t k_check_interval_us = serve::in_us(std::chrono::hours(24));
// A failure that has another cause returns every few seconds.
constexpr std::int64_t k_suspicion_interval_us = serve::in_us(std::chrono::hours(1));
constexpr std::int64_t k_check_retry_us = serve::in_us(std::chrono::minutes(1));

// Keeps the first finding that needs more than the recorder's own recovery.
class FirstDamage final : public FindingSink {
 public:
  void add(Finding finding) override {
    if (error) {
      return;
    }
    if (finding.severity == Severity::error && finding.verdict != Verdict::torn) {
      error = to_error(finding);
    } else if (finding.severity == Severity::error) {
      torn_.try_emplace(finding.file, to_error(finding));
    } else if (finding.code == "active-not-last" && torn_.contains(finding.file)) {
      error = torn_.at(finding.file);  // the recorder recovers only the last segment
    }
  }
  std::optional<Error> error;

 private:
  std::map<std::string, Error> torn_;  // by file
};

}  // namespace

Result<void> SegmentCheck::verify(const std::string& path, bool is_quick) const {
  VARVE_ASSIGN(const auto view, jss::format().open(world_.files, path, {}));
  VerifyRequest request;
  request.quick = is_quick;
  request.threads = 1;
  FirstDamage damage;
  VARVE_TRY(view->verify(request, damage));
  return damage.error ? std::unexpected(*damage.error) : Result<void>();
}

Result<void> SegmentCheck::check_since(std::int64_t time_us) const {
  VARVE_TRY(verify(home_.path(), true));  // finds missing segments
  VARVE_ASSIGN(const auto segments, jss::list_segments(home_.directory()));
  // The recorder has read the last one.
  for (std::size_t at = 0; at + 1 < segments.size(); ++at) {
    if (segments[at].identity.modified_ns / 1000 >= time_us) {
      VARVE_TRY(verify(io::join(home_.directory().path(), segments[at].name), false));
    }
  }
  return {};
}

Result<void> SegmentCheck::run_if_due() {
  const std::int64_t steady_us = world_.steady_us();
  const bool is_suspected = is_suspected_ && steady_us >= believes_suspicion_us_;
  if (steady_us < due_us_ && !is_suspected) {
    return {};
  }
  const std::int64_t now_us = world_.environment.now_us();
  const std::int64_t checked_us = home_.note().checked_us;
  const std::int64_t age_us = now_us - checked_us;
  const bool checks_all = has_run_ || is_suspected || age_us < 0 || age_us >= k_check_interval_us;
  const Result<void> checked = checks_all ? verify(home_.path(), false) : check_since(checked_us);
  // Retention or a compaction has disturbed it.
  if (!checked &&
      (checked.error().code == ErrorCode::locked || checked.error().system_errno == ENOENT)) {
    due_us_ = believes_suspicion_us_ = steady_us + k_check_retry_us;
    return {};
  }
  VARVE_TRY(Result<void>(checked));
  has_run_ = true;
  due_us_ = steady_us + k_check_interval_us - (checks_all ? 0 : age_us);
  if (is_suspected) {
    is_suspected_ = false;
    believes_suspicion_us_ = steady_us + k_suspicion_interval_us;
  }
  if (checks_all) {
    // If the note cannot be written, the next start merely checks again.
    std::ignore = home_.change_note([&](Note& note) { note.checked_us = now_us; });
  }
  return {};
}

}  // namespace varve::feed
