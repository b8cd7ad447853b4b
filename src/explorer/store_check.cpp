// SPDX-License-Identifier: MIT OR Apache-2.0
#include "explorer/store_check.hpp"
#include "base/checksum.hpp"
#include "base/format.hpp"
#include "base/reasons.hpp"
#include "base/start_thread.hpp"
#include "store/backup/backup_directory.hpp"

#include <chrono>
#include <exception>
#include <utility>

namespace varve::serve {

namespace {

// 32 MiB of index; a store of a gigabyte rarely has so many units.
constexpr std::size_t k_most_units = 2'000'000;
constexpr int k_max_repeated_checks = 3;

// Tells how far the rows are, and ends the walk when the check is called off.
class ProgressSink final : public ExplainSink {
 public:
  ProgressSink(ExplainSink& next, const StopSign& sign, std::function<void(std::uint64_t)> progress)
      : next_(next), sign_(sign), progress_(std::move(progress)) {}

  bool add(ExplainRow row) override {
    if (row.depth == 0) {
      done_ += row.length;
      progress_(done_);
    }
    return !sign_.raised() && next_.add(std::move(row));
  }

 private:
  ExplainSink& next_;
  const StopSign& sign_;
  std::function<void(std::uint64_t)> progress_;
  std::uint64_t done_ = 0;
};

// Retention or a compaction has removed a file during the check, which is no fault of the store.
bool is_overtaken(const CheckResult& result) {
  return result.error && result.error->reason == reasons::k_changed_while_reading;
}

std::string outcome_of_check(const CheckResult& result) {
  std::string text(to_text(result.report.verdict));
  for (const Finding& finding : result.findings.findings()) {
    text += base::format("\n{} {} {}", finding.code, finding.file, finding.offset);
  }
  return base::format("{:016x}", base::xxh3_64(base::as_bytes(text)));
}

}  // namespace

StoreCheck::StoreCheck(io::FileSystem& files, const Format& format, std::string path,
                       std::string generation, OpenOptions open)
    : files_(files, sign_), target_{&files_, &format, std::move(path), std::move(open)} {
  progress_.running = true;
  progress_.phase = "verify";
  auto started = base::start_thread([this, generation] { run(generation); });
  if (started) {
    thread_ = *std::move(started);
  } else {
    run(std::move(generation));
  }
}

StoreCheck::~StoreCheck() { sign_->raise(); }

StoreCheck::Progress StoreCheck::progress() const {
  const std::scoped_lock lock(mutex_);
  return progress_;
}

std::shared_ptr<const CheckResult> StoreCheck::result() const {
  const std::scoped_lock lock(mutex_);
  return result_;
}

void StoreCheck::tell(const char* phase, std::uint64_t done, std::uint64_t total) {
  const std::scoped_lock lock(mutex_);
  progress_.phase = phase;
  progress_.done_bytes = done;
  progress_.total_bytes = total;
}

void StoreCheck::run(std::string generation) {
  auto result = std::make_shared<CheckResult>();
  result->generation = std::move(generation);
  result->begun = std::chrono::steady_clock::now();
  try {
    verify(*result);
    for (int i = 0; i < k_max_repeated_checks && is_overtaken(*result) && !sign_->raised(); ++i) {
      result->error.reset();
      result->findings = FindingList();
      verify(*result);
    }
    result->elapsed_s =
        std::chrono::duration<double>(std::chrono::steady_clock::now() - result->begun).count() +
        1e-6;
    index_units(*result);
  } catch (const std::exception& e) {
    result->error = fail(ErrorCode::limit, "memory", e.what()).error();
    result->report.verdict = Verdict::unknown;
  }
  result->outcome = outcome_of_check(*result);
  const std::scoped_lock lock(mutex_);
  progress_.running = false;
  if (!sign_->raised()) {
    result_ = std::move(result);
  }
}

void StoreCheck::verify(CheckResult& result) {
  VerifyRequest request;
  request.threads = target_.options.threads;
  request.progress = [this](std::uint64_t done, std::uint64_t total) {
    tell("verify", done, total);
  };
  const auto view = store::open_view(*target_.format, files_, target_.path, target_.options);
  auto report = view ? (*view)->verify(request, result.findings)
                     : Result<VerifyReport>(std::unexpected(view.error()));
  if (report) {
    result.report = *std::move(report);
    return;
  }
  result.error = report.error();
  result.report.path = target_.path;
  result.report.format = target_.format->name();
  result.report.verdict = to_finding(report.error()).verdict;
}

void StoreCheck::index_units(CheckResult& result) {
  const std::uint64_t total = progress().total_bytes;
  output::UnitCollector units(k_most_units);
  ProgressSink rows(units, *sign_, [&](std::uint64_t done) { tell("units", done, total); });
  // What is wrong was found above; here it is only where things lie.
  FindingList findings(result.error ? 10'000 : 0);
  output::StoreExplainer explainer(target_, rows, findings);
  const auto verdict = explainer.run(ExplainRequest{});
  if (result.error) {
    result.findings = std::move(findings);
    if (verdict) {
      result.report.verdict = worse(result.report.verdict, *verdict);
    }
  }
  result.units = units.finish(result.findings.findings());
}

}  // namespace varve::serve
