// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/format_options.hpp"

#include <array>

#include "base/size_text.hpp"
#include "model/options.hpp"
#include "tay/codec/layout.hpp"

namespace varve::tay {

namespace {

constexpr std::string_view k_replaying =
    "info verify state get export sql recover append seal salvage repair compact convert job";

constexpr std::array k_options = {
    OptionSpec{"full", "", "replay the jobs regardless of the store's size", "info"},
    OptionSpec{"schedules", "", "the schedules of a Store v2 instead of its jobs", "state export"},
    OptionSpec{
        "payload-budget", "SIZE", "maximum payload size to decode (16777216)",
        "info verify cat state get stats export sql recover append seal salvage repair compact "
        "convert job"},
    OptionSpec{"event-depth", "N", "maximum nesting depth of a payload (64)", k_replaying},
    OptionSpec{"event-nodes", "N", "maximum nodes per payload (100000)", k_replaying},
    OptionSpec{"event-bytes", "SIZE", "maximum text and opaque bytes per payload (16777216)",
               k_replaying},
    OptionSpec{"directory-entries", "N", "maximum entries per directory (100000)",
               "info verify cat state get explain map stats diff follow export sql serve recover "
               "append seal salvage repair compact convert job"},
    OptionSpec{"total-segment-bytes", "SIZE", "maximum total size of the segments (no limit)",
               "recover append seal compact convert job"},
    OptionSpec{"replay-records", "N", "maximum records to replay (no limit)",
               "recover append seal compact convert job"},
    OptionSpec{"deadline-ms", "DURATION",
               "time limit for recovery (15m; a bare number is milliseconds)",
               "recover append seal compact convert job"},
    OptionSpec{"retained-jobs", "N", "maximum live jobs (no limit)", k_replaying},
    OptionSpec{"retained-bytes", "SIZE", "maximum bytes charged to live jobs (no limit)",
               k_replaying},
    OptionSpec{"retained-nodes", "N", "maximum nodes charged to live jobs (no limit)", k_replaying},
    OptionSpec{"backlog-bytes", "SIZE", "size of live jobs above which none is added (1G)",
               "append job"},
    OptionSpec{"store-id", "HEX", "the new store's id, 32 hex digits (random)", "init"},
    OptionSpec{"format-version", "N", "1 for Store v1 (the default), 2 for Store v2", "init",
               "1 2"},
    OptionSpec{"retention", "DURATION",
               "how long a Store v2 keeps a job that has ended: 30m, 24h, 7d or infinity (default: "
               "unchanged; infinity for a new store)",
               "init compact convert job"},
    OptionSpec{"existing", "",
               "accept a directory that is empty or left from an interrupted initialization",
               "init"},
    OptionSpec{"durability", "MODE", "when an append is acknowledged (default sync)", "append",
               "sync write"},
    OptionSpec{"rotation-target", "SIZE",
               "seal a segment before it exceeds this size (67108864; salvage 1073741824)",
               "append salvage compact"},
    OptionSpec{"renumber", "",
               "keep every event that is valid after the earlier ones, with new sequences and "
               "revisions (a job that lost an event may run again)",
               "salvage"},
    // store::salvage() always sets it, so it has no help. Only a writer that starts after a crash
    // salvages without it.
    OptionSpec{"hold", "", "", "salvage"},
    OptionSpec{"jobs-from", "BACKUP",
               "with --yes: add the jobs of this backup that a rolled-back queue lacks, and hold "
               "those that have not ended",
               "repair"},
    OptionSpec{"unchecked", "",
               "append any well-formed record without checking it against the jobs (for test data)",
               "append"},
};

constexpr std::array k_filters = {
    FilterSpec{"type",
               "NAME",
               "only events of this type (name or number)",
               true,
               "cat export follow sql",
               {}},
    FilterSpec{"job",
               "ID",
               "only events of this job (32 hex digits)",
               true,
               "cat state export follow sql",
               {}},
    FilterSpec{"state", "STATE", "only jobs in this state", true, "state export sql",
               "scheduled available executing retryable completed discarded cancelled"},
    FilterSpec{"queue", "KEY", "only jobs of this queue", true, "state export sql", {}},
};

std::unexpected<Error> bad(const std::string& name, const std::string& value,
                           const std::string& wanted) {
  return fail(ErrorCode::invalid_argument, name, "--" + name + " '" + value + "': " + wanted);
}

}  // namespace

std::span<const OptionSpec> option_specs() { return k_options; }
std::span<const FilterSpec> filter_specs() { return k_filters; }

Result<std::uint64_t> number_option(const OptionMap& options, const std::string& name,
                                    std::uint64_t fallback) {
  const auto found = options.find(name);
  if (found == options.end()) {
    return fallback;
  }
  if (const auto value = base::size_from_text(found->second)) {
    return *value;
  }
  return bad(name, found->second, "expected a number, optionally followed by K, M or G");
}

Result<ReadBudgets> read_budgets(const OptionMap& options) {
  ReadBudgets out;
  Budgets& budgets = out.budgets;
  VARVE_ASSIGN(const std::uint64_t payload,
               model::size_option(options, "payload-budget", budgets.payload_bytes));
  if (payload > k_max_payload_bytes) {
    return bad("payload-budget", std::to_string(payload), "must be at most 16777216");
  }
  budgets.payload_bytes = static_cast<std::uint32_t>(payload);
  VARVE_ASSIGN(budgets.event.depth, number_option(options, "event-depth", budgets.event.depth));
  VARVE_ASSIGN(budgets.event.nodes, number_option(options, "event-nodes", budgets.event.nodes));
  VARVE_ASSIGN(budgets.event.bytes,
               model::size_option(options, "event-bytes", budgets.event.bytes));
  // Payloads are printed by a walk that goes down with them.
  constexpr std::uint64_t k_deepest = 4096;
  if (budgets.event.depth == 0 || budgets.event.depth > k_deepest || budgets.event.nodes == 0) {
    return bad("event-depth", std::to_string(budgets.event.depth),
               "must be from 1 to 4096, and --event-nodes must be positive");
  }
  VARVE_ASSIGN(budgets.directory_entries,
               number_option(options, "directory-entries", budgets.directory_entries));
  VARVE_ASSIGN(budgets.total_segment_bytes,
               model::size_option(options, "total-segment-bytes", budgets.total_segment_bytes));
  VARVE_ASSIGN(budgets.replay_records,
               number_option(options, "replay-records", budgets.replay_records));
  if (const auto given = options.find("deadline-ms"); given != options.end()) {
    // Like every budget it may be a multiple of 1024, so 1M is not a minute.
    const auto& [name, text] = *given;
    VARVE_ASSIGN(budgets.recovery_deadline_ms,
                 text.find_first_of("KMG") != std::string::npos
                     ? number_option(options, name, 0)
                     : model::parse_duration_ms(name, text, std::chrono::milliseconds(1)));
  }
  VARVE_ASSIGN(budgets.backlog_bytes,
               model::size_option(options, "backlog-bytes", budgets.backlog_bytes));
  VARVE_ASSIGN(budgets.retained_jobs,
               number_option(options, "retained-jobs", budgets.retained_jobs));
  VARVE_ASSIGN(budgets.retained_bytes,
               model::size_option(options, "retained-bytes", budgets.retained_bytes));
  VARVE_ASSIGN(budgets.retained_nodes,
               number_option(options, "retained-nodes", budgets.retained_nodes));
  return out;
}

}  // namespace varve::tay
