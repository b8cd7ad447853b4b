// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/read/examine.hpp"

#include <utility>

#include "base/checksum.hpp"
#include "engine/files/tree_walk.hpp"
#include "model/beyond_salvage.hpp"
#include "tay/payload/job_options.hpp"
#include "tay/read/checkpoint.hpp"
#include "tay/read/newer_search.hpp"
#include "tay/read/refusal.hpp"
#include "tay/read/v2_root.hpp"
#include "tay/state/replay_along.hpp"
#include "tay/state/v2_judge.hpp"

namespace varve::tay {

namespace {

// Section 16's budgets on retained jobs, where the caller has set them.
void judge_retained(const Examination& found, const ExamineRequest& request,
                    const std::function<void(Refusal)>& refuse) {
  const char* limit = exceeded_budget(found.jobs, request.budgets);
  if (limit == nullptr) {
    return;
  }
  Refusal refusal =
      semantic_refusal(RefusalKind::resource_limit, limit, "the live jobs exceed the budget");
  refusal.unit = "store";
  refuse(std::move(refusal));
}

// The default budgets of the original engine: all three in a Store v1, whose last reader is release
// 1.4, and that of bytes in a Store v2. There the gates count too, the results unless an index
// holds them, and a reserve for each live job's result if the engine has a listener.
const char* exceeded_engine_budget(const Snapshot& snapshot, const Examination& found) {
  Budgets engine;
  engine.retained_bytes = 268'435'456;
  if (!snapshot.v2) {
    engine.retained_jobs = 100'000;
    engine.retained_nodes = 2'000'000;
  } else {
    constexpr std::uint64_t k_result_reserve_bytes = 2'101'248;
    constexpr std::uint64_t k_gate_bytes = 1024;
    std::uint64_t other_bytes = found.jobs.live().jobs * k_result_reserve_bytes +
                                (snapshot.v2->is_checkpoint() ? 0 : found.epoch.result_bytes());
    for (const auto& [key, gate] : found.jobs.gates()) {
      other_bytes += k_gate_bytes + 2 * key.size();
    }
    engine.retained_bytes -= std::min(engine.retained_bytes, other_bytes);
  }
  return engine.retained_bytes == 0 ? "retained_bytes" : exceeded_budget(found.jobs, engine);
}

// Varve reads and writes such a store, because no record is in doubt.
void judge_for_engine(const Snapshot& snapshot, const ExamineRequest& request, Examination& out) {
  const auto report = [&](const Refusal& refusal) {
    out.engine_refuses = true;
    request.warned(model::beyond_salvage(to_finding(refusal)));
  };
  const std::string adoption(k_adoption_name);
  if (snapshot.v2 && snapshot.marker(k_current_name) != nullptr &&
      std::ranges::count(snapshot.listing.root, adoption, &io::DirectoryEntry::name) != 0) {
    report(epoch_refusal("leftover_adoption", adoption,
                         "the original engine refuses a store with this file since release 1.5; "
                         "if nothing else is reported, the adoption is complete: delete the file"));
  }
  if (const std::uint64_t sequence = out.epoch.invalid_member_sequence(); sequence != 0) {
    Refusal refusal = epoch_refusal(
        "invalid_schedule_member", epoch_path(snapshot.v2->current.epoch_id),
        "a schedule names a job by other text than 32 lowercase hex digits, so the original engine "
        "refuses the store; `varve compact` removes such names");
    refusal.sequence = sequence;
    report(refusal);
  }
  for (const auto& [id, schedule] : out.epoch.schedules()) {
    if (const std::string warning = stored_schedule_info(id, schedule).warning; !warning.empty()) {
      Finding finding = to_finding(epoch_refusal(
          "schedule_not_portable", epoch_path(snapshot.v2->current.epoch_id), warning));
      finding.severity = Severity::warning;
      request.warned(finding);
    }
  }
  if (const char* const limit = exceeded_engine_budget(snapshot, out)) {
    Finding finding = to_finding(semantic_refusal(RefusalKind::resource_limit, limit, {}));
    finding.message = snapshot.v2
                          ? "the original engine needs more than its default max_state_bytes to "
                            "serve this many live jobs and results; Varve has no such limit"
                          : "the live jobs exceed the default budgets of the original engine";
    finding.unit = "store";
    finding.severity = Severity::note;
    request.warned(finding);
  }
}

// Any other fault than a torn tail may itself be why the last records were not found.
void judge_durable_end(const Snapshot& snapshot, const std::function<void(Refusal)>& refuse,
                       Examination& out) {
  const DurableEnd found =
      end_of_segments(snapshot.store_id.value_or(Id{}),
                      snapshot.v2 ? snapshot.v2->current.epoch_id : Id{}, out.segments);
  auto cut = check_durable_end(snapshot.durable_end, found, snapshot.segments_prefix);
  out.lacks_durable_end = cut.has_value();
  if (cut && (!out.first || out.first->kind == RefusalKind::incomplete_tail)) {
    out.first.reset();  // the tail is cut, not torn
    out.first_fault.reset();
    refuse(*std::move(cut));
  }
}

// Loads the checkpoint, if the epoch has one.
Result<EpochPlan> begin_epoch(const Snapshot& snapshot, const ExamineRequest& request,
                              const std::function<void(Refusal)>& refuse, Examination& out) {
  const V2State& state = *snapshot.v2;
  EpochPlan plan;
  plan.checkpoint = state.is_checkpoint();
  plan.certain = state.manifest && !plan.checkpoint;
  if (state.manifest) {
    plan.store_id = state.manifest->store_id;
    plan.base_segments = state.manifest->base_segments.size();
    plan.availability_frontier = state.manifest->availability_frontier;
  } else {
    plan.store_id = snapshot.store_id;
  }
  if (plan.checkpoint && state.index) {
    VARVE_ASSIGN(plan.certain, load_checkpoint(snapshot, *state.index, request, refuse, out));
  } else if (state.index && request.warned) {
    Finding finding = to_finding(epoch_refusal(
        "index_not_checked", epoch_path(state.current.epoch_id) + "/RECOVERY",
        "only the size of this early index is checked; the jobs are read from the segments"));
    finding.severity = Severity::note;
    request.warned(finding);
  }
  return plan;
}

Result<void> replay_by_itself(const Snapshot& snapshot, const ExamineRequest& request,
                              const std::function<void(Refusal)>& refuse, Examination& out,
                              std::optional<SegmentPlace> end = std::nullopt) {
  ReplayOptions options;
  options.strict = false;
  options.threads = request.threads;
  options.budgets = request.budgets;
  options.file_prefix = snapshot.segments_prefix;
  options.refused = refuse;
  std::optional<V2Judge> judge;
  if (snapshot.v2) {
    VARVE_ASSIGN(EpochPlan plan, begin_epoch(snapshot, request, refuse, out));
    plan.end = end;
    options.v2 = &judge.emplace(out.jobs, out.epoch, request.budgets.event, plan);
    options.applied = request.applied;
  }
  VARVE_TRY(replay(*snapshot.segments_directory, out.segments, options, out.jobs));
  return {};
}

}  // namespace

Result<Examination> examine_before(const Snapshot& snapshot, const std::vector<Segment>& walked,
                                   SegmentPlace end, const ExamineRequest& request) {
  Examination out;
  out.segments = walked;
  out.segments.resize(std::min<std::size_t>(walked.size(), std::size_t{end.segment} + 1));
  VARVE_TRY(replay_by_itself(snapshot, request, [](const Refusal&) {}, out, end));
  return out;
}

bool explain_damaged_version(const Snapshot& snapshot, const Refusal& refusal, Finding& finding) {
  if (refusal.kind != RefusalKind::unsupported_physical || refusal.is_newer) {
    return false;
  }
  Bytes unit;
  if (const Snapshot::Marker* const marker = snapshot.marker(refusal.file)) {
    unit = marker->bytes;
  } else if (const auto file =
                 model::open_file_below(*snapshot.root, refusal.file, io::OpenMode::read)) {
    unit.resize(refusal.unit == "record"   ? k_record_header_bytes
                : refusal.unit == "header" ? k_header_bytes
                                           : k_footer_bytes);
    unit.resize((*file)->read_at(unit, refusal.offset.value_or(0)).value_or(0));
  }
  constexpr std::size_t k_crc_bytes = 4;
  // A later version may have another layout, but versions are counted from 1.
  constexpr std::byte k_max_likely_version{7};
  if (unit.size() <= k_version_at + k_crc_bytes || unit[k_version_at] == std::byte{k_version}) {
    return false;
  }
  const ByteSpan covered = ByteSpan(unit).first(unit.size() - k_crc_bytes);
  const std::uint32_t stored = base::u32be(covered.data() + covered.size());
  const bool is_garbage =
      unit[k_version_at] > k_max_likely_version && base::crc32c(covered) != stored;
  unit[k_version_at] = std::byte{k_version};
  const bool matches = base::crc32c(covered) == stored;
  if (!matches && !is_garbage) {
    return false;
  }
  finding.message = std::string("the version is damaged, since the checksum ") +
                    (matches ? "matches with version 1" : "fails and no version is that high") +
                    "; `varve repair` corrects this";
  return true;
}

bool lacks_last_segment(const Snapshot& snapshot) {
  return snapshot.segments.empty()
             ? !snapshot.problems.empty() && snapshot.problems.front().verdict != Verdict::torn
             : snapshot.segments.back().bytes() < k_header_bytes ||
                   (snapshot.v2 &&
                    snapshot.segments.back().id <= snapshot.v2->base_segments().size());
}

bool lacks_segment_before_end(const Snapshot& snapshot, const Examination& found) {
  const std::uint64_t last_base = snapshot.v2 ? snapshot.v2->base_segments().size() : 0;
  for (std::size_t at = found.segments.size(); at-- > 0;) {
    const Segment& segment = found.segments[at];
    if (segment.shows_sequence()) {
      return false;
    }
    if (segment.id > std::max(last_base, at > 0 ? found.segments[at - 1].id : 0) + 1) {
      return true;
    }
  }
  return false;
}

std::string segment_path_at(const Snapshot& snapshot, const Examination& found, std::size_t index) {
  const std::string& name = segment_at(found, index).name;
  return index < found.segments.size() ? snapshot.segments_prefix + name : name;
}

Result<std::unique_ptr<io::File>> open_segment(const Snapshot& snapshot, const Examination& found,
                                               std::size_t index) {
  return open_listed(index < found.segments.size() ? *snapshot.segments_directory : *snapshot.root,
                     segment_at(found, index).name);
}

LogPassOptions reading_options(const Snapshot& snapshot, const Budgets& budgets, unsigned threads) {
  LogPassOptions options;
  options.policy = Policy::report;
  options.store_id = snapshot.store_id;
  options.live = true;
  options.writer_present = snapshot.lock_held;
  options.threads = threads;
  options.payload_budget = budgets.payload_bytes;
  options.file_prefix = snapshot.segments_prefix;
  return options;
}

Result<Examination> examine(const Snapshot& snapshot, const ExamineRequest& request) {
  Examination out;
  const std::function<void(Refusal)> refuse = [&](const Refusal& refusal) {
    if (!out.first) {
      out.first = refusal;
    }
    if (auto& kept = refusal.is_newer ? out.newer : out.first_fault; !kept) {
      kept = refusal;
    }
    if (request.refused) {
      request.refused(refusal);
    }
  };
  for (const Refusal& problem : snapshot.problems) {
    refuse(problem);
  }
  out.segments = snapshot.segments;
  const std::uint64_t unknown_end = lacks_last_segment(snapshot) ? 1 : 0;
  if (!snapshot.segments_directory) {
    out.totals.unknown = unknown_end;
    return out;
  }
  if (snapshot.v2 && request.policy == Policy::report && request.replay) {
    VARVE_TRY(check_base_digests(snapshot, refuse));
  }
  LogPassOptions options = reading_options(snapshot, request.budgets, request.threads);
  options.policy = request.policy;
  options.refused = refuse;
  options.proven = request.proven;
  options.progress = request.progress;
  std::optional<ReplayAlong> along;
  if (request.replay && request.policy == Policy::report && !snapshot.v2 && !out.first) {
    along.emplace(out.jobs, request.budgets, options);
  }
  if (request.walked != nullptr) {
    out.segments = *request.walked;
  } else {
    VARVE_ASSIGN(LogPassResult walked,
                 run_log_pass(*snapshot.segments_directory, out.segments, options));
    out.totals = walked.totals;
    out.totals.unknown += unknown_end;
  }
  judge_durable_end(snapshot, refuse, out);
  if (snapshot.v2 && request.policy == Policy::report) {
    check_base_coordinates(snapshot, out.segments, refuse);
  }
  if (request.replay && (!along || !along->complete() || out.first)) {
    out.jobs = JobTable();
    VARVE_TRY(replay_by_itself(snapshot, request, refuse, out));
  }
  if (request.replay && out.first_fault && !out.newer) {
    VARVE_ASSIGN(auto newer, find_unreached_newer_record(snapshot, out));
    if (newer) {
      refuse(*std::move(newer));
    }
  }
  judge_retained(out, request, refuse);
  if (request.warned) {
    judge_for_engine(snapshot, request, out);
  }
  return out;
}

}  // namespace varve::tay
