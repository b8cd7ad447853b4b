// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/admin/write_steps.hpp"

#include <utility>

#include "model/options.hpp"
#include "tay/write/activation.hpp"
#include "tay/write/epoch_writer.hpp"

namespace varve::tay {

namespace {

RecoveryOptions recovery_for(const LogWriterOptions& options, Replayed replayed) {
  RecoveryOptions recovery;
  recovery.budgets = options.budgets;
  recovery.threads = options.threads;
  recovery.environment = options.environment;
  recovery.semantic = replayed != Replayed::nothing;
  return recovery;
}

template <class Value>
Result<Value> unless_refused(std::expected<Value, Refusal> outcome) {
  if (!outcome) {
    return std::unexpected(to_error(outcome.error()));
  }
  return *std::move(outcome);
}

}  // namespace

Result<LogWriterOptions> requested_options(const WriteRequest& request) {
  LogWriterOptions out;
  VARVE_ASSIGN(const ReadBudgets budgets, read_budgets(request.options));
  out.budgets = budgets.budgets;
  out.threads = request.threads;
  out.notes_end = true;
  out.environment =
      request.environment != nullptr ? request.environment : &io::system_environment();
  VARVE_ASSIGN(out.rotation_bytes,
               model::size_option(request.options, "rotation-target", out.rotation_bytes));
  if (out.rotation_bytes < k_min_rotation_bytes || out.rotation_bytes > k_max_sealed_bytes) {
    return fail(ErrorCode::invalid_argument, "rotation-target",
                "--rotation-target must be from 16777352 to 1073741824");
  }
  const auto mode = request.options.find("durability");
  if (mode != request.options.end() && mode->second == "write") {
    out.durability = Durability::write;
  }
  return out;
}

Result<Candidate> recovered(io::FileSystem& files, const std::string& path,
                            const LogWriterOptions& options, Replayed replayed) {
  return unless_refused(recover(files, path, recovery_for(options, replayed)));
}

Result<Candidate> recovered(Ownership owner, const LogWriterOptions& options) {
  return unless_refused(recover(std::move(owner), recovery_for(options, Replayed::jobs)));
}

Result<LogWriter> activated(Candidate& candidate, const LogWriterOptions& options) {
  return unless_refused(activate(candidate, options));
}

WriteReport report_for(const WriteRequest& request) {
  WriteReport out;
  out.dry_run = request.dry_run;
  return out;
}

Result<JobEngine> activated_engine(Candidate& candidate, const LogWriterOptions& options,
                                   const InsertionLimits& limits) {
  VARVE_ASSIGN(LogWriter writer, activated(candidate, options));
  return JobEngine(std::move(candidate.jobs), std::move(writer), limits, std::move(candidate.epoch),
                   std::move(candidate.value_files));
}

Result<std::optional<std::chrono::minutes>> requested_retention(const OptionMap& options) {
  const auto found = options.find("retention");
  if (found == options.end()) {
    return std::nullopt;
  }
  const std::string& text = found->second;
  if (text == "infinity") {
    return k_keep_forever;
  }
  // Guessing the unit of "5", or that "3M" means minutes, could remove jobs too early.
  const bool has_clear_unit =
      text.find_first_not_of("0123456789") != std::string::npos && !text.contains('M');
  const std::chrono::milliseconds time(
      has_clear_unit
          ? model::parse_duration_ms("retention", text, std::chrono::minutes(1)).value_or(0)
          : 0);
  const auto retention = std::chrono::floor<std::chrono::minutes>(time);
  if (time.count() == 0 || retention != time) {
    return fail(ErrorCode::invalid_argument, "retention",
                "--retention '" + text +
                    "': expected a duration such as 30m, 24h or 7d, or infinity; the store keeps "
                    "whole minutes");
  }
  VARVE_TRY(check_retention(retention));
  return retention;
}

std::string retention_text(std::chrono::minutes retention) {
  if (retention == k_keep_forever) {
    return "infinity";
  }
  const auto minutes = retention.count();
  return minutes % 60 == 0 ? std::to_string(minutes / 60) + 'h' : std::to_string(minutes) + 'm';
}

}  // namespace varve::tay
