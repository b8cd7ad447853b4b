// SPDX-License-Identifier: MIT OR Apache-2.0
// The budgets of a JobEngine: memory for its live jobs, and disk space.
#include <algorithm>
#include <tuple>
#include <utility>

#include "base/assert.hpp"
#include "io/disk_reserve.hpp"
#include "tay/payload/value_json.hpp"
#include "tay/queue/engine/job_engine.hpp"

namespace varve::tay {

namespace {

// What a job counts against `backlog_bytes` besides its definition.
constexpr std::uint64_t k_job_memory_bytes = 300;
// On disk: the records of one run.
constexpr std::uint64_t k_run_record_bytes = 1024;
constexpr std::uint64_t k_max_run_headroom_bytes = std::uint64_t{8} << 20;
// An epoch without jobs fits in one step of the reserve.
constexpr std::uint64_t k_reserve_step_bytes = std::uint64_t{128} << 10;

constexpr const char* k_large_arguments =
    "the arguments are too large; store the data elsewhere, and pass a reference to it";

std::unexpected<Error> above(const char* word, std::uint64_t limit, std::uint64_t wanted,
                             const char* message) {
  auto out = fail(ErrorCode::limit, word, message);
  out.error().expected = Number::decimal(limit);
  out.error().actual = Number::decimal(wanted);
  return out;
}

// Gives all of the disk reserve above `bytes` back to the file system.
Result<void> shrink_disk_reserve(io::Directory& root, std::uint64_t bytes) {
  if (bytes == 0) {
    VARVE_TRY(io::release_reserve(root));
    return {};
  }
  VARVE_ASSIGN(const auto file, root.open_file(io::k_reserve_name, io::OpenMode::read_write));
  VARVE_TRY(file->truncate(bytes));
  return file->sync();  // a journalling file system reuses blocks only after that
}

}  // namespace

// Whether the budgets allow one more live job.
Result<void> JobEngine::check_retained(const Job& added) const {
  const Budgets& budgets = writer_.options().budgets;
  LiveCharge live = jobs_.live();
  live.add(added);
  if (const std::uint64_t memory = live.jobs * k_job_memory_bytes + live.definition_bytes;
      memory > budgets.backlog_bytes) {
    return above("backlog_bytes", budgets.backlog_bytes, memory,
                 "the jobs that have not ended fill their budget; let some finish or raise "
                 "it (--backlog-bytes)");
  }
  if (live.jobs > budgets.retained_jobs) {
    return above("retained_jobs", budgets.retained_jobs, live.jobs,
                 "too many live jobs; let some finish or raise the budget (--retained-jobs)");
  }
  if (live.bytes > budgets.retained_bytes) {
    return above("retained_bytes", budgets.retained_bytes, live.bytes,
                 "the live jobs are too large; let some finish or raise the budget "
                 "(--retained-bytes)");
  }
  if (live.nodes > budgets.retained_nodes) {
    return above("retained_nodes", budgets.retained_nodes, live.nodes,
                 "the live jobs have too many nodes; let some finish or raise the budget "
                 "(--retained-nodes)");
  }
  return {};
}

// Section 16: what a new job may cost.
Result<void> JobEngine::check_history(std::size_t payload_bytes) const {
  VARVE_ASSIGN(const RecordPlace place, writer_.plan(payload_bytes));
  if (place.segment_id > limits_.history_segments) {
    return above("history_segments", limits_.history_segments, place.segment_id,
                 "the history would have too many segments");
  }
  const std::uint64_t history =
      writer_.history_bytes() + place.frame_bytes + k_settlement_reserve_bytes * executing();
  if (history > limits_.history_bytes) {
    return above("history_bytes", limits_.history_bytes, history,
                 "the history would exceed its size limit");
  }
  return {};
}

Result<void> JobEngine::check_size(const NewJob& wanted) const {
  VARVE_TRY(wanted.refusal);
  const ByteSpan args = wanted.event.definition.args;
  if (limits_.args_json_bytes != k_no_limit && args.size() > InsertionLimits().args_bytes) {
    if (const std::size_t size = value_json(args).size(); size > limits_.args_json_bytes) {
      return above("args_bytes", limits_.args_json_bytes, size, k_large_arguments);
    }
  }
  const std::uint32_t most =
      std::min(limits_.payload_bytes, writer_.options().budgets.payload_bytes);
  if (wanted.payload_bytes() > most) {
    return above("payload_bytes", most, wanted.payload_bytes(), "the payload is too large");
  }
  if (args.size() > limits_.args_bytes) {
    return above("args_bytes", limits_.args_bytes, args.size(), k_large_arguments);
  }
  return {};
}

std::uint64_t JobEngine::live_epoch_bytes() const {
  const LiveCharge& live = jobs_.live();
  return k_reserve_step_bytes + live.definition_bytes + live.jobs * k_snapshot_frame_bytes;
}

std::uint64_t JobEngine::compaction_reserve_bytes() const {
  const std::uint64_t steps = 1 + live_epoch_bytes() / k_reserve_step_bytes;
  return free_space_ ? std::min(steps * k_reserve_step_bytes, k_max_reserve_bytes) : 0;
}

// A sealed segment must get a successor, and a file that does not exist yet can reserve nothing.
// The disk reserve therefore holds that space until the footer is written.
Result<std::uint64_t> JobEngine::rotate() {
  VARVE_TRY(writer_.commit());
  const std::uint64_t sealed = writer_.segment_id();
  if (!writer_.writable()) {
    return writer_.rotate();  // for its refusal
  }
  VARVE_TRY(writer_.claim({0, sealed, writer_.segment_bytes(), k_footer_bytes}, 0));
  io::Directory& root = writer_.owner().root();
  const io::FileIdentity held = root.identity_of(io::k_reserve_name).value_or(io::FileIdentity());
  const std::uint64_t kept = std::min(held.size_bytes, compaction_reserve_bytes());
  if (auto grown = io::hold_reserve(root, kept + k_reserve_step_bytes); !grown) {
    grown.error().message += "; the next segment was not begun";
    return std::unexpected(
        io::explain_full_disk(std::move(grown).error(), root, k_reserve_step_bytes));
  }
  reserve_bytes_ = 0;
  Result<void> finished = writer_.seal();
  std::ignore = shrink_disk_reserve(root, kept);
  VARVE_TRY(finished);
  VARVE_TRY(writer_.complete_rotation());
  return sealed;
}

// A new job is accepted only if the live jobs can still run and be compacted. Producers thus meet
// a full disk first, while workers continue and their jobs expire.
Result<void> JobEngine::claim_space(const RecordPlace& place, bool is_new_job) {
  if (!claims_space_) {
    return {};
  }
  if (place.segment_id != writer_.segment_id()) {
    VARVE_TRY(rotate());
  }
  VARVE_ASSERT(place.segment_id == writer_.segment_id());
  if (!is_new_job) {
    return writer_.claim(place, 0);
  }
  const std::uint64_t headroom =
      std::min((jobs_.live().jobs + 1) * k_run_record_bytes, k_max_run_headroom_bytes);
  std::uint64_t wanted = compaction_reserve_bytes();
  // The part of the headroom that lies in the next segment, and that segment's beginning.
  const std::uint64_t end = place.offset + place.frame_bytes + headroom + k_footer_bytes;
  if (const std::uint64_t last = writer_.options().rotation_bytes; end > last) {
    wanted += (2 + (end - last) / k_reserve_step_bytes) * k_reserve_step_bytes;
  }
  if (wanted > reserve_bytes_) {
    io::Directory& root = writer_.owner().root();
    if (auto held = io::hold_reserve(root, wanted); !held) {
      const auto had = root.identity_of(io::k_reserve_name).value_or(io::FileIdentity());
      const std::uint64_t missing = wanted - std::min(wanted, had.allocated_bytes);
      held.error().message += "; the job was not added";
      return std::unexpected(io::explain_full_disk(std::move(held).error(), root,
                                                   missing + headroom + place.frame_bytes));
    }
    reserve_bytes_ = wanted;
  }
  return writer_.claim(place, headroom);
}

}  // namespace varve::tay
