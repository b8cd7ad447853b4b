// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/write/epoch_writer.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/assert.hpp"
#include "base/ensure.hpp"
#include "base/interrupt.hpp"
#include "io/group_commit.hpp"
#include "tay/payload/v2_records.hpp"
#include "tay/read/refusal.hpp"
#include "tay/read/window.hpp"
#include "tay/state/replay.hpp"

namespace varve::tay {

namespace {

constexpr std::uint64_t k_minute_ms = 60'000;
// What the original engine stores in the place of zero. An id must not be free again at once.
constexpr std::chrono::minutes k_retention_for_zero(60);

Result<std::unique_ptr<io::Directory>> make_epoch_directory(io::Directory& parent,
                                                            std::string_view name,
                                                            const AccessPattern& access,
                                                            const std::string& like) {
  VARVE_TRY(parent.make_directory(name, 0700));
  VARVE_ASSIGN(auto made, parent.open_directory(name));
  if (access.directory != nullptr) {
    VARVE_TRY(io::take_after(*made, *access.directory, like));
  }
  return made;
}

std::uint32_t content_checksum(const Id& id, std::initializer_list<std::uint64_t> numbers,
                               ByteSpan value, std::uint32_t before) {
  const ByteSpan fields = std::as_bytes(std::span(numbers.begin(), numbers.size()));
  return base::crc32c(value, base::crc32c(fields, base::crc32c(id, before)));
}

std::uint32_t job_checksum(const Job& job, ByteSpan definition, std::uint32_t before) {
  return content_checksum(
      job.id,
      {job.revision, job.cycle, job.execution, job.eligible_at, job.attempt, job.next_attempt,
       static_cast<std::uint64_t>(job.state), job.diagnostic, job.available_sequence,
       job.attempted_at, job.completed_at, job.terminal_at, job.inserted_at},
      definition, before);
}

std::uint32_t gate_checksum(std::string_view key, const AvailabilityGate& gate,
                            std::uint32_t before) {
  return content_checksum({}, {gate.is_open ? 1U : 0U, gate.retry_at}, base::as_bytes(key), before);
}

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
  if (!manifest.retention_minutes && !manifest.retention_hours) {
    return k_keep_forever;
  }
  const std::uint64_t minutes =
      manifest.retention_minutes.value_or(manifest.retention_hours.value_or(0) * 60);
  return minutes == 0 ? k_retention_for_zero
                      : std::chrono::minutes(static_cast<std::int64_t>(minutes));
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

bool has_expired(const Job& job, const Manifest& manifest) {
  const std::chrono::minutes retention = retention_of(manifest);
  const std::uint64_t retention_ms =
      retention == k_keep_forever ? k_u64_max
                                  : static_cast<std::uint64_t>(retention.count()) * k_minute_ms;
  return is_terminal(job.state) && retention_ms <= manifest.captured_at &&
         job.terminal_at <= manifest.captured_at - retention_ms;
}

std::set<Id> needed_predecessors(const JobTable& jobs, const Manifest& manifest) {
  std::vector<const Predecessors*> pending;
  for (const auto& [id, after] : jobs.dependents()) {
    if (const Job& job = *jobs.find(id); may_still_run(job) && !has_expired(job, manifest)) {
      pending.push_back(&after);
    }
  }
  std::set<Id> out;
  while (!pending.empty()) {
    const Predecessors& after = *pending.back();
    pending.pop_back();
    for (const Id& id : after.ids) {
      const Job* const job = jobs.find(id);
      const bool is_new = (job == nullptr || has_expired(*job, manifest)) && out.insert(id).second;
      if (is_new && job != nullptr && job->is_dependent && may_still_run(*job)) {
        pending.push_back(&jobs.predecessors(*job));
      }
    }
  }
  return out;
}

std::vector<std::uint32_t> retained_jobs(const JobTable& jobs, const Manifest& manifest) {
  const std::set<Id> needed = needed_predecessors(jobs, manifest);
  // The ids are copied out, because comparing them in place costs a cache miss each.
  std::vector<std::tuple<std::uint64_t, std::uint64_t, std::uint32_t>> kept;
  for (std::uint32_t i = 0; i < jobs.size(); ++i) {
    const Job& job = jobs.jobs()[i];
    if (!has_expired(job, manifest) || needed.contains(job.id)) {
      kept.emplace_back(base::u64be(job.id.data()), base::u64be(job.id.data() + 8), i);
    }
  }
  std::ranges::sort(kept);
  std::vector<std::uint32_t> order(kept.size());
  std::ranges::transform(kept, order.begin(), [](const auto& one) { return std::get<2>(one); });
  return order;
}

Result<void> BaseWriter::add(std::uint8_t type, std::uint8_t schema) {
  base::interruption_point();
  auto added = out_.add(type, schema, payload_);
  payload_.clear();
  return added;
}

Result<void> BaseWriter::add_job(const Job& job, ByteSpan definition) {
  checksum_ = job_checksum(job, definition, checksum_);
  encode_snapshot(job, definition, payload_);
  return add(k_type_snapshot, k_event_schema);
}

Result<void> BaseWriter::add_schedules(const Schedules& schedules) {
  schedules_ = schedules;
  for (const auto& [id, schedule] : schedules) {
    encode_schedule_membership(id, schedule, payload_);
    VARVE_TRY(add(static_cast<std::uint8_t>(Schema2Type::schedule_membership), k_schema2));
  }
  return {};
}

Result<void> BaseWriter::add_gates(const AvailabilityGates& gates) {
  for (const auto& [key, gate] : gates) {
    checksum_ = gate_checksum(key, gate, checksum_);
    encode_gate(key, gate, payload_);
    VARVE_TRY(add(static_cast<std::uint8_t>(Schema2Type::gate), k_schema2));
  }
  return {};
}

Result<void> BaseWriter::add_result(const Job& job, std::uint64_t at, ByteSpan result) {
  checksum_ = content_checksum(job.id, {job.revision, at}, result, checksum_);
  encode_job_result(job.id, job.revision, at, result, payload_);
  return add(static_cast<std::uint8_t>(Schema2Type::result), k_schema2);
}

Result<void> BaseWriter::seal(Manifest& manifest) {
  VARVE_TRY(out_.seal());
  manifest.base_segments = out_.sealed();
  manifest.tail_segment_id = out_.header().segment_id;
  manifest.tail_first_sequence = out_.header().first_sequence;
  return {};
}

Result<void> write_base(SegmentSeries& out, const EpochState& state, const AvailabilityGates& gates,
                        std::vector<std::uint32_t> order, const VisitBaseJobs& visit,
                        Manifest& manifest) {
  BaseWriter writer(out);
  VARVE_TRY(visit(order, [&](std::uint32_t, const Job& job, ByteSpan definition, ByteSpan) {
    return writer.add_job(job, definition);
  }));
  VARVE_TRY(writer.add_schedules(state.schedules()));
  VARVE_TRY(writer.add_gates(gates));
  std::erase_if(order, [&](std::uint32_t index) { return state.result(index).length == 0; });
  VARVE_TRY(visit(order, [&](std::uint32_t index, const Job& job, ByteSpan, ByteSpan result) {
    return writer.add_result(job, state.result(index).at, result);
  }));
  return writer.seal(manifest);
}

EpochBuilder::EpochBuilder(io::Directory& epochs, Manifest manifest, std::uint64_t last_order,
                           const LogWriterOptions& options, AccessPattern access)
    : epochs_(epochs),
      manifest_(std::move(manifest)),
      options_(options),
      access_(std::move(access)) {
  VARVE_ASSERT(options.environment != nullptr);
  io::Environment& environment = *options.environment;
  // A failure removes the directory of this name, so the name must be free.
  do {
    environment.random(manifest_.epoch_id);
  } while (is_zero(manifest_.epoch_id) || manifest_.epoch_id == manifest_.source_epoch_id ||
           epochs.identity_of(epoch_name(manifest_.epoch_id)));
  manifest_.captured_at = wall_clock_ms(environment);
  if (last_order != 0) {
    manifest_.availability_frontier = last_order;
  }
  candidate_ = io::staging_name(environment, k_candidate_prefix, k_stage_suffix, k_id_bytes);
  made_.facts.store_id = manifest_.store_id;
  made_.facts.segments_prefix = epoch_path(manifest_.epoch_id) + "/segments/";
}

EpochBuilder::~EpochBuilder() {
  series_.reset();
  if (discards_) {
    base::best_effort([this] {
      std::ignore = remove_epoch(epochs_, candidate_);
      std::ignore = remove_epoch(epochs_, epoch_name(manifest_.epoch_id));
    });
  }
}

Result<void> EpochBuilder::add_base(const std::function<Result<void>(BaseWriter&)>& fill) {
  discards_ = true;
  VARVE_ASSIGN(
      epoch_, make_epoch_directory(epochs_, candidate_, access_, access_.is_of_epoch ? ".." : "."));
  VARVE_ASSIGN(segments_, make_epoch_directory(*epoch_, k_segments_name, access_, "."));
  BaseWriter writer(series_.emplace(*segments_, SegmentHeader{1, 1, manifest_.store_id},
                                    options_.rotation_bytes, access_));
  VARVE_TRY(fill(writer));
  written_checksum_ = writer.checksum();
  unread_schedules_ = writer.schedules();
  return writer.seal(manifest_);
}

Result<std::uint64_t> EpochBuilder::add_to_tail(std::uint8_t type, std::uint8_t schema,
                                                ByteSpan payload) {
  written_checksum_ = base::crc32c(payload, written_checksum_);
  VARVE_TRY(series_->add(type, schema, payload));
  return series_->next_sequence() - 1;
}

bool EpochBuilder::read_back(const RecordHeader& header, SegmentPlace place, ByteSpan payload,
                             const std::function<void(const Value&)>& found) {
  const EventBudget& budget = options_.budgets.event;
  const bool in_base = header.sequence < manifest_.tail_first_sequence;
  Id id{};
  ByteSpan value;
  if (header.schema == k_schema2) {
    Schema2Record record;
    if (decode_schema2(Schema2Type{header.type}, payload, budget, record)) {
      return false;
    }
    id = record.job_id;
    value = record.result;
    if (in_base && is_schedule_record(header)) {
      const auto given = unread_schedules_.extract(std::string(record.schedule_id));
      return given && given.mapped() == record.schedule;
    }
    if (in_base && record.type == Schema2Type::gate) {
      read_checksum_ = gate_checksum(record.availability_key, record.gate, read_checksum_);
    } else if (in_base) {
      read_checksum_ =
          content_checksum(id, {record.expected_revision, record.at}, value, read_checksum_);
    }
  } else if (in_base) {
    V2Snapshot snapshot;
    if (decode_snapshot(payload, budget, snapshot) || snapshot.job.id <= last_read_id_ ||
        snapshot.job.available_sequence > manifest_.availability_frontier.value_or(0)) {
      return false;
    }
    id = last_read_id_ = snapshot.job.id;
    value = snapshot.definition;
    read_checksum_ = job_checksum(snapshot.job, value, read_checksum_);
  } else {
    V2Mutation mutation;
    if (decode_mutation(payload, budget, mutation)) {
      return false;
    }
    id = mutation.event.job_id;
    value = mutation.event.definition.bytes;
  }
  if (!in_base) {
    read_checksum_ = base::crc32c(payload, read_checksum_);
  }
  if (!value.empty()) {
    place.offset += static_cast<std::uint32_t>(k_record_header_bytes) +
                    static_cast<std::uint32_t>(value.data() - payload.data());
    found({id, place, header.schema == k_schema2, in_base});
  }
  return true;
}

Result<void> EpochBuilder::verify(const std::function<void(const Value&)>& found) {
  PhysicalFacts& facts = made_.facts;
  if (!facts.segments.empty() && facts.totals.next_sequence == series_->next_sequence()) {
    return {};
  }
  VARVE_TRY(sync());
  LogPassOptions pass;
  facts.segments.resize(series_->header().segment_id);
  for (Segment& segment : facts.segments) {
    pass.proven.push_back(verified_part(std::exchange(segment, Segment())));
    segment.id = pass.proven.size();
    segment.name = segment_name(segment.id);
    VARVE_ASSIGN(segment.identity, segments_->identity_of(segment.name));
  }
  pass.store_id = manifest_.store_id;
  pass.payload_budget = options_.budgets.payload_bytes;
  pass.file_prefix = facts.segments_prefix;
  VARVE_ASSIGN(const LogPassResult walked, run_log_pass(*segments_, facts.segments, pass));
  if (!walked.refusals.empty()) {
    return std::unexpected(to_error(walked.refusals.front()));
  }
  facts.totals = walked.totals;
  Bytes bytes;
  bool valid = true;
  for (const Segment& segment : facts.segments) {
    const auto check = [&](const RecordHeader& header, std::uint64_t offset, ByteSpan payload) {
      const SegmentPlace place{static_cast<std::uint32_t>(segment.id - 1),
                               static_cast<std::uint32_t>(offset)};
      valid = valid && read_back(header, place, payload, found);
      return valid;
    };
    for (const LogRun& run : segment.runs) {
      VARVE_ASSIGN(const auto file, open_listed(*segments_, segment.name));
      VARVE_TRY(read_run(*file, run, bytes));
      for_each_record(bytes, run.begin, check);
    }
  }
  if (!valid || read_checksum_ != written_checksum_ || !unread_schedules_.empty()) {
    return fail(ErrorCode::damaged, "epoch_check",
                "the new epoch does not replay to the jobs in memory", epochs_.path());
  }
  return {};
}

Result<void> EpochBuilder::write_manifest() {
  Bytes bytes;
  encode_manifest(manifest_, bytes);
  if (const auto fault = decode_manifest(bytes, made_.facts.manifest.emplace())) {
    return fail(ErrorCode::limit, fault->word, "the new manifest is not valid", epoch_->path());
  }
  VARVE_ASSIGN(const auto file, epoch_->open_file(k_manifest_name, io::OpenMode::create_exclusive));
  const AccessPattern like{
      access_.directory, access_.is_of_epoch ? "../" + std::string(k_manifest_name) : access_.name};
  VARVE_TRY(like.apply(*file, io::MadeFor::reading));
  VARVE_TRY(io::commit_bytes(*file, bytes, 0, {.read_back = true, .sync = false}));
  VARVE_TRY(file->sync());
  made_.current = {manifest_.store_id, manifest_.epoch_id, base::sha256(bytes)};
  return epoch_->sync();
}

Result<NewEpoch> EpochBuilder::finish(std::uint64_t source_frontier) {
  VARVE_ENSURE(!made_.facts.segments.empty() &&
               made_.facts.totals.next_sequence == series_->next_sequence());
  series_.reset();
  VARVE_TRY(segments_->sync());
  manifest_.source_frontier = source_frontier;
  VARVE_TRY(write_manifest());
  segments_.reset();
  epoch_.reset();
  VARVE_TRY(epochs_.rename_under_lock(candidate_, epoch_name(manifest_.epoch_id)));
  VARVE_TRY(epochs_.sync());
  return std::move(made_);
}

Result<NewEpoch> write_epoch(io::Directory& epochs, Manifest manifest, const JobTable& jobs,
                             const EpochState& state, const LogWriterOptions& options,
                             const AccessPattern& access) {
  EpochBuilder builder(epochs, std::move(manifest), state.last_order(), options, access);
  const auto fill = [&](BaseWriter& out) -> Result<void> {
    for (const std::uint32_t index : retained_jobs(jobs, builder.manifest())) {
      const Job& job = jobs.jobs()[index];
      VARVE_TRY(out.add_job(job, jobs.definition(job)));
    }
    VARVE_TRY(out.add_schedules(state.schedules()));
    return out.add_gates(jobs.gates());
  };
  VARVE_TRY(builder.add_base(fill));
  VARVE_TRY(builder.verify([](const EpochBuilder::Value&) {}));
  VARVE_ASSIGN(NewEpoch made, builder.finish(builder.manifest().source_frontier));
  builder.keep();
  return made;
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

void remove_staged_pointers(io::Directory& root) {
  for (const auto& entry : root.list().value_or(std::vector<io::DirectoryEntry>())) {
    if (entry.name.starts_with(k_current_stage_prefix) && entry.name.ends_with(k_stage_suffix)) {
      std::ignore = root.remove_file(entry.name);
    }
  }
}

Result<void> remove_epoch(io::Directory& epochs, const std::string& epoch_or_candidate) {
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
  Result<void> removed = epochs.remove_directory(name);
  if (!removed && name != epoch_or_candidate) {
    std::ignore = epochs.rename_under_lock(name, epoch_or_candidate);
  }
  return removed;
}

}  // namespace varve::tay
