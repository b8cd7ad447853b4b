// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/write/epoch_writer.hpp"

#include <algorithm>
#include <cassert>
#include <tuple>
#include <utility>

#include "base/interrupt.hpp"
#include "io/group_commit.hpp"
#include "tay/payload/v2_records.hpp"
#include "tay/read/refusal.hpp"
#include "tay/state/replay.hpp"
#include "tay/state/v2_judge.hpp"

namespace varve::tay {

namespace {

constexpr std::uint64_t k_minute_ms = 60'000;

Result<std::unique_ptr<io::Directory>> make_epoch_directory(io::Directory& parent,
                                                            std::string_view name,
                                                            const AccessPattern& access) {
  VARVE_TRY(parent.make_directory(name, 0700));
  VARVE_ASSIGN(auto made, parent.open_directory(name));
  if (access.directory != nullptr) {
    VARVE_TRY(io::take_after(*made, *access.directory));
  }
  return made;
}

auto stored_fields(const Job& job) {
  return std::tie(job.id, job.revision, job.cycle, job.execution, job.eligible_at, job.attempt,
                  job.next_attempt, job.state, job.diagnostic, job.available_sequence,
                  job.attempted_at, job.completed_at, job.terminal_at, job.inserted_at);
}

class EpochBuilder {
 public:
  EpochBuilder(Manifest manifest, const JobTable& jobs, const EpochState& state,
               const LogWriterOptions& options, const AccessPattern& access)
      : manifest_(std::move(manifest)),
        jobs_(jobs),
        state_(state),
        options_(options),
        access_(access),
        order_(retained_jobs(jobs, manifest_)) {}

  Result<NewEpoch> build(io::Directory& epochs, const std::string& candidate) {
    NewEpoch out;
    {
      VARVE_ASSIGN(const auto epoch, make_epoch_directory(epochs, candidate, access_));
      VARVE_ASSIGN(const auto segments, make_epoch_directory(*epoch, k_segments_name, access_));
      VARVE_TRY(write_segments(*segments));
      VARVE_TRY(write_manifest(*epoch, out));
      VARVE_TRY(read_back(*segments, out));
    }
    if (!matches_memory(out)) {
      return fail(ErrorCode::damaged, "epoch_check",
                  "the new epoch does not replay to the jobs in memory", epochs.path());
    }
    VARVE_TRY(epochs.rename_under_lock(candidate, epoch_name(manifest_.epoch_id)));
    VARVE_TRY(epochs.sync());
    return out;
  }

 private:
  Result<void> write_segments(io::Directory& segments) {
    SegmentSeries series(segments, {1, 1, manifest_.store_id}, options_.rotation_bytes, access_);
    const auto from_memory = [this](std::span<const std::uint32_t> order,
                                    const TakeBaseJob& take) -> Result<void> {
      for (const std::uint32_t index : order) {
        base::interruption_point();
        const Job& job = jobs_.jobs()[index];
        VARVE_TRY(take(index, job, jobs_.definition(job), state_.result_value(index)));
      }
      return {};
    };
    VARVE_TRY(write_base(series, state_, order_, from_memory, manifest_));
    VARVE_TRY(series.finish());
    return segments.sync();
  }

  Result<void> write_manifest(io::Directory& epoch, NewEpoch& out) const {
    Bytes bytes;
    encode_manifest(manifest_, bytes);
    if (const auto fault = decode_manifest(bytes, out.facts.manifest.emplace())) {
      return fail(ErrorCode::limit, fault->word, "the new manifest is not valid", epoch.path());
    }
    VARVE_ASSIGN(const auto file, epoch.open_file(k_manifest_name, io::OpenMode::create_exclusive));
    VARVE_TRY(access_.apply(*file, io::MadeFor::reading));
    VARVE_TRY(io::commit_bytes(*file, bytes, 0, {.read_back = true, .sync = false}));
    VARVE_TRY(file->sync());
    out.current = {manifest_.store_id, manifest_.epoch_id, base::sha256(bytes)};
    return epoch.sync();
  }

  Result<void> read_back(const io::Directory& segments, NewEpoch& out) const {
    PhysicalFacts& facts = out.facts;
    facts.store_id = manifest_.store_id;
    facts.segments_prefix = epoch_path(manifest_.epoch_id) + "/segments/";
    for (std::uint64_t id = 1; id <= manifest_.tail_segment_id; ++id) {
      Segment& segment = facts.segments.emplace_back();
      segment.id = id;
      segment.name = segment_name(id);
      VARVE_ASSIGN(segment.identity, segments.identity_of(segment.name));
    }
    LogPassOptions pass;
    pass.store_id = manifest_.store_id;
    pass.threads = options_.threads;
    pass.payload_budget = options_.budgets.payload_bytes;
    pass.file_prefix = facts.segments_prefix;
    VARVE_ASSIGN(const LogPassResult walked, run_log_pass(segments, facts.segments, pass));
    if (!walked.refusals.empty()) {
      return std::unexpected(to_error(walked.refusals.front()));
    }
    facts.totals = walked.totals;

    EpochPlan plan;
    plan.store_id = manifest_.store_id;
    plan.base_segments = manifest_.base_segments.size();
    plan.availability_frontier = manifest_.availability_frontier;
    V2Judge judge(out.jobs, out.state, options_.budgets.event, plan);
    ReplayOptions replay_options;
    replay_options.v2 = &judge;
    replay_options.threads = options_.threads;
    replay_options.budgets = options_.budgets;
    replay_options.file_prefix = facts.segments_prefix;
    VARVE_ASSIGN(const auto refusals, replay(segments, facts.segments, replay_options, out.jobs));
    if (!refusals.empty()) {
      return std::unexpected(to_error(refusals.front()));
    }
    return {};
  }

  bool matches_memory(const NewEpoch& read) const {
    if (read.jobs.size() != order_.size() || read.state.schedules() != state_.schedules() ||
        read.state.last_order() != state_.last_order()) {
      return false;
    }
    for (std::uint32_t i = 0; i < order_.size(); ++i) {
      const Job& before = jobs_.jobs()[order_[i]];
      const Job& after = read.jobs.jobs()[i];
      if (stored_fields(before) != stored_fields(after) ||
          base::as_text(jobs_.definition(before)) != base::as_text(read.jobs.definition(after)) ||
          base::as_text(state_.result_value(order_[i])) !=
              base::as_text(read.state.result_value(i))) {
        return false;
      }
    }
    return true;
  }

  Manifest manifest_;
  const JobTable& jobs_;
  const EpochState& state_;
  const LogWriterOptions& options_;
  const AccessPattern& access_;
  std::vector<std::uint32_t> order_;
};

}  // namespace

Result<void> check_retention(std::chrono::minutes retention) {
  const bool fits = retention.count() > 0 &&
                    static_cast<std::uint64_t>(retention.count()) <= k_time_max / k_minute_ms;
  if (!fits && retention != k_keep_forever) {
    return fail(ErrorCode::invalid_argument, "retention",
                "the retention must be at least one minute and below 2^63 milliseconds");
  }
  return {};
}

std::chrono::minutes retention_of(const Manifest& manifest) {
  const std::uint64_t minutes =
      manifest.retention_minutes.value_or(manifest.retention_hours.value_or(0) * 60);
  return minutes == 0 ? k_keep_forever : std::chrono::minutes(static_cast<std::int64_t>(minutes));
}

void set_retention(Manifest& manifest, std::chrono::minutes retention) {
  const auto minutes = static_cast<std::uint64_t>(retention.count());
  manifest.retention_hours = manifest.retention_minutes = std::nullopt;
  if (retention == k_keep_forever) {
    return;
  }
  if (minutes % 60 == 0) {
    manifest.retention_hours = minutes / 60;
  } else {
    manifest.retention_minutes = minutes;
  }
}

std::vector<std::uint32_t> retained_jobs(const JobTable& jobs, const Manifest& manifest) {
  const std::chrono::minutes retention = retention_of(manifest);
  const std::uint64_t retention_ms =
      retention == k_keep_forever ? k_u64_max
                                  : static_cast<std::uint64_t>(retention.count()) * k_minute_ms;
  // The ids are copied out, because comparing them in place costs a cache miss each.
  std::vector<std::tuple<std::uint64_t, std::uint64_t, std::uint32_t>> kept;
  for (std::uint32_t i = 0; i < jobs.size(); ++i) {
    const Job& job = jobs.jobs()[i];
    if (!is_terminal(job.state) || retention_ms > manifest.captured_at ||
        job.terminal_at > manifest.captured_at - retention_ms) {
      kept.emplace_back(base::u64be(job.id.data()), base::u64be(job.id.data() + 8), i);
    }
  }
  std::ranges::sort(kept);
  std::vector<std::uint32_t> order(kept.size());
  std::ranges::transform(kept, order.begin(), [](const auto& one) { return std::get<2>(one); });
  return order;
}

Result<void> write_base(SegmentSeries& out, const EpochState& state,
                        std::vector<std::uint32_t> order, const VisitBaseJobs& visit,
                        Manifest& manifest) {
  Bytes payload;
  const auto add = [&](std::uint8_t type, std::uint8_t schema) {
    auto added = out.add(type, schema, payload);
    payload.clear();
    return added;
  };
  VARVE_TRY(visit(order, [&](std::uint32_t, const Job& job, ByteSpan definition, ByteSpan) {
    encode_snapshot(job, definition, payload);
    return add(k_type_snapshot, k_event_schema);
  }));
  for (const auto& [id, schedule] : state.schedules()) {
    encode_schedule_membership(id, schedule, payload);
    VARVE_TRY(add(static_cast<std::uint8_t>(Schema2Type::schedule_membership), k_schema2));
  }
  std::erase_if(order, [&](std::uint32_t index) { return state.result(index).length == 0; });
  VARVE_TRY(visit(order, [&](std::uint32_t index, const Job& job, ByteSpan, ByteSpan result) {
    encode_job_result(job.id, job.revision, state.result(index).at, result, payload);
    return add(static_cast<std::uint8_t>(Schema2Type::result), k_schema2);
  }));
  VARVE_TRY(out.seal());
  manifest.base_segments = out.sealed();
  manifest.tail_segment_id = out.header().segment_id;
  manifest.tail_first_sequence = out.header().first_sequence;
  return {};
}

Result<NewEpoch> write_epoch(io::Directory& epochs, Manifest manifest, const JobTable& jobs,
                             const EpochState& state, const LogWriterOptions& options,
                             const AccessPattern& access) {
  assert(options.environment != nullptr);
  io::Environment& environment = *options.environment;
  // A failure removes the directory of this name, so the name must be free.
  do {
    environment.random(manifest.epoch_id);
  } while (is_zero(manifest.epoch_id) || manifest.epoch_id == manifest.source_epoch_id ||
           epochs.identity_of(epoch_name(manifest.epoch_id)));
  manifest.captured_at = wall_clock_ms(environment);
  if (state.last_order() != 0) {
    manifest.availability_frontier = state.last_order();
  }
  const std::string name = epoch_name(manifest.epoch_id);
  const std::string candidate =
      io::staging_name(environment, k_candidate_prefix, k_stage_suffix, k_id_bytes);
  const auto discard = [&] {
    remove_epoch(epochs, candidate);
    remove_epoch(epochs, name);
  };
  Result<NewEpoch> built;
  try {
    built =
        EpochBuilder(std::move(manifest), jobs, state, options, access).build(epochs, candidate);
  } catch (...) {
    base::best_effort(discard);
    throw;
  }
  if (!built) {
    discard();
  }
  return built;
}

Result<io::StagedFile> stage_root_file(io::Directory& root, std::string_view prefix, ByteSpan bytes,
                                       io::Environment& environment, const AccessPattern& access) {
  VARVE_ASSIGN(auto staged,
               io::StagedFile::create(
                   root, io::staging_name(environment, prefix, k_stage_suffix, k_id_bytes)));
  VARVE_TRY(access.apply(staged.file(), io::MadeFor::reading));
  VARVE_TRY(io::commit_bytes(staged.file(), bytes, 0, {.read_back = true, .sync = false}));
  return staged;
}

void remove_epoch(io::Directory& epochs, const std::string& epoch_or_candidate) {
  // Half an epoch would look like a damaged one with records of its own; half a candidate does not.
  // An epoch with foreign files gets its name back.
  std::string name = epoch_or_candidate;
  if (name.starts_with(k_epoch_prefix)) {
    const std::string doomed = std::string(k_candidate_prefix) +
                               name.substr(k_epoch_prefix.size()) + std::string(k_stage_suffix);
    if (epochs.rename_under_lock(name, doomed)) {
      name = doomed;
      std::ignore = epochs.sync();
    }
  }
  if (const auto epoch = epochs.open_directory(name)) {
    std::ignore = (*epoch)->remove_file(k_manifest_name);
    std::ignore = (*epoch)->remove_file(k_recovery_name);
    if (const auto segments = (*epoch)->open_directory(k_segments_name)) {
      for (const auto& entry : (*segments)->list().value_or(std::vector<io::DirectoryEntry>())) {
        if (segment_id_of(entry.name) || entry.name.starts_with(k_segment_stage_prefix)) {
          std::ignore = (*segments)->remove_file(entry.name);
        }
      }
    }
    std::ignore = (*epoch)->remove_directory(k_segments_name);
  }
  if (!epochs.remove_directory(name) && name != epoch_or_candidate) {
    std::ignore = epochs.rename_under_lock(name, epoch_or_candidate);
  }
}

}  // namespace varve::tay
