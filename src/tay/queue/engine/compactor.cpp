// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/queue/engine/compactor.hpp"

#include <algorithm>
#include <cerrno>
#include <deque>
#include <thread>
#include <tuple>
#include <utility>

#include "engine/files/safe_change.hpp"
#include "engine/files/tree_walk.hpp"
#include "tay/queue/engine/tail_copy.hpp"
#include "tay/state/other_epochs.hpp"
#include "tay/write/epoch_writer.hpp"

namespace varve::tay {

namespace {

// What is handled under one lock, and what is read and synced at a time. A larger sync would delay
// those of the log.
constexpr std::size_t k_compaction_part_jobs = 4096;
constexpr std::size_t k_compaction_part_bytes = std::size_t{4} << 20;
// The tail is copied without the lock until a round has this few bytes, or does not catch up.
constexpr std::uint64_t k_caught_up_bytes = std::uint64_t{256} << 10;
constexpr int k_max_catch_up_rounds = 32;
// Left free for the log while the engine works.
constexpr std::uint64_t k_live_headroom_bytes = std::uint64_t{16} << 20;
// A mutex is not fair: without a pause, the threads that wait for it would not get it.
constexpr std::chrono::microseconds k_lock_pause(100);

}  // namespace

// Keeps no reference to the engine, so no step can use it without the lock.
class Compactor {
 public:
  // `shared`: other threads use the engine between two steps.
  Compactor(const LendEngine& lend, io::Directory& root, const CompactionRequest& request,
            bool shared)
      : lend_(lend), request_(request), root_(root), shared_(shared) {}
  ~Compactor() {
    borrow([this](JobEngine& engine) {
      abandon_if_switching();
      engine.frozen_ = nullptr;
    });
  }
  Compactor(const Compactor&) = delete;
  Compactor& operator=(const Compactor&) = delete;

  Result<CompactionReport> run();
  // About the size of the new base.
  std::uint64_t needed_bytes() const { return needed_bytes_; }

 private:
  using Index = JobEngine::Index;
  // The definitions or the results of the base: their jobs by id, and their new places.
  struct Values {
    std::vector<Index> jobs;
    std::deque<SegmentPlace> places;
  };

  // Allocates nothing.
  template <class Step>
  void borrow(const Step& step) const {
    if (shared_) {
      std::this_thread::sleep_for(k_lock_pause);
    }
    lend_(std::cref(step));
  }
  void abandon_if_switching() const {
    if (switching_ && request_.guard != nullptr) {
      request_.guard->abandon();
    }
  }
  // Runs `step` under the lock, with the log committed.
  template <class Step>
  auto locked(Step step) -> std::invoke_result_t<Step, JobEngine&> {
    std::invoke_result_t<Step, JobEngine&> out;
    const auto checked = [&](JobEngine& engine) -> decltype(out) {
      if (request_.guard != nullptr) {
        VARVE_TRY(request_.guard->check());
      }
      VARVE_TRY(engine.writer().commit());
      return step(engine);
    };
    borrow([&](JobEngine& engine) {
      const base::Interruptible never(false);
      try {
        out = checked(engine);
      } catch (...) {
        abandon_if_switching();
        throw;
      }
    });
    return out;
  }
  // Calls `step` for each number below `count`, under the lock.
  template <class Step>
  Result<void> in_parts(std::size_t count, Step step) {
    for (std::size_t i = 0; i < count;) {
      VARVE_TRY(locked([&](JobEngine& engine) {
        for (const std::size_t end = std::min(count, i + k_compaction_part_jobs); i < end; ++i) {
          step(engine, i);
        }
        return Result<void>();
      }));
    }
    return {};
  }

  static LogPosition log_end(const JobEngine& engine) {
    const LogWriter& writer = engine.writer();
    return {writer.segment_id(), writer.segment_bytes(), writer.next_sequence()};
  }
  Result<void> freeze(JobEngine& engine);
  Result<void> select();
  Result<void> check_space(std::uint64_t bytes) const;
  Result<void> sync_part();
  Result<void> build();
  Result<void> write_values(BaseWriter& out, bool results);
  Result<std::uint64_t> copy_tail(const LogPosition& end);
  Result<void> catch_up();
  Result<void> switch_epoch(JobEngine& engine);
  Result<void> update_jobs();

  const LendEngine& lend_;
  CompactionRequest request_;
  io::Directory& root_;
  bool shared_;
  CompactionReport report_;
  std::unique_ptr<io::Directory> epochs_;
  std::unique_ptr<io::Directory> old_segments_;
  Manifest old_manifest_;
  OtherEpochs others_;
  std::optional<EpochBuilder> builder_;

  JobEngine::Frozen frozen_;  // shared with the engine
  JobList::Ids ids_;
  std::optional<ValueFiles> old_values_;
  TailCopy tail_;
  AvailabilityGates gates_;  // as frozen
  std::uint64_t needed_bytes_ = 0;
  Values definitions_;
  Values results_;
  std::deque<EpochBuilder::Value> tail_values_;
  std::uint32_t first_number_ = 0;  // of the new epoch's segments in the engine's ValueFiles
  bool switching_ = false;          // the jobs in memory are between two epochs
};

Result<void> Compactor::freeze(JobEngine& engine) {
  const LogWriter& writer = engine.writer();
  if (!writer.manifest()) {
    return needs_store_v2(writer.owner().path());
  }
  VARVE_ENSURE(engine.frozen_ == nullptr);
  VARVE_TRY(writer.owner().check());
  old_manifest_ = *writer.manifest();
  tail_.copied = log_end(engine);
  VARVE_ASSIGN(epochs_, root_.open_directory(k_epochs_name));
  VARVE_ASSIGN(old_segments_, model::open_directory_below(root_, writer.segments_path()));
  VARVE_ASSIGN(others_, judge_other_epochs(
                            *epochs_, {old_manifest_, engine.jobs(), tail_.copied.sequence - 1},
                            writer.options().budgets));
  std::ignore = engine.errors_.load(&engine.jobs());  // an unreadable file is left alone
  Manifest next;
  next.store_id = old_manifest_.store_id;
  next.source_epoch_id = old_manifest_.epoch_id;
  set_retention(next, request_.retention.value_or(retention_of(old_manifest_)));
  builder_.emplace(*epochs_, std::move(next), engine.epoch().last_order(), writer.options(),
                   AccessPattern{old_segments_.get(), segment_name(tail_.copied.segment_id), true});
  report_.manifest = builder_->manifest();
  report_.kept = others_.kept;
  report_.totals.bytes_before = writer.history_bytes();
  engine.epoch_.drop_invalid_members();
  tail_.schedules = engine.epoch().schedules();
  gates_ = engine.jobs().gates();
  ids_ = engine.jobs().jobs().ids();
  old_values_ = engine.values_.copy();
  engine.reserve_bytes_ = 0;
  frozen_.jobs = engine.jobs().size();
  frozen_.manifest = &report_.manifest;
  frozen_.needed = needed_predecessors(engine.jobs(), report_.manifest);
  engine.frozen_ = &frozen_;
  return {};
}

Result<void> Compactor::select() {
  // The start of each id is copied out, because comparing ids in place costs a cache miss each.
  std::vector<std::pair<std::uint32_t, Index>> kept;
  kept.reserve(frozen_.jobs);
  VARVE_TRY(in_parts(frozen_.jobs, [&](JobEngine& engine, std::size_t i) {
    const auto index = static_cast<Index>(i);
    const Job& job = engine.job(index);
    const bool is_needed = frozen_.needed.contains(job.id);
    if (has_expired(job, report_.manifest) && !is_needed && !frozen_.changed.contains(index)) {
      frozen_.past_retention.push_back(index);
      return;
    }
    kept.emplace_back(base::u32be(job.id.data()), index);
    if (!is_needed) {  // else the end of its dependent makes the next compaction due
      frozen_.first_end_ms = std::min(frozen_.first_end_ms, job.terminal_at);
    }
    needed_bytes_ +=
        k_snapshot_frame_bytes + job.definition_length + engine.epoch().result(index).length;
  }));
  std::ranges::sort(kept, [this](const auto& a, const auto& b) {
    return a.first != b.first ? a.first < b.first : ids_[a.second] < ids_[b.second];
  });
  definitions_.jobs.resize(kept.size());
  std::ranges::transform(kept, definitions_.jobs.begin(),
                         [](const auto& one) { return one.second; });
  report_.totals.jobs = kept.size();
  report_.totals.expired_jobs = frozen_.jobs - kept.size();
  return {};
}

// Checked after each part too: the log grows meanwhile, and a rotation must not find the disk full.
Result<void> Compactor::check_space(std::uint64_t bytes) const {
  const std::uint64_t wanted = bytes + k_live_headroom_bytes;
  if (!shared_ || io::free_bytes(root_).value_or(wanted) >= wanted) {
    return {};
  }
  return std::unexpected(
      io::explain_full_disk(fail_errno(ENOSPC, "compact", root_.path()).error(), root_, wanted));
}

Result<void> Compactor::sync_part() {
  VARVE_TRY(builder_->sync());
  return check_space(0);
}

// Each part is read in the order of the files and written in the order of the ids.
Result<void> Compactor::write_values(BaseWriter& out, bool results) {
  struct Read {
    StoredResult value;
    std::size_t job = 0;     // in `jobs`
    std::size_t offset = 0;  // in `buffer`
  };
  std::vector<Job> jobs;
  std::vector<Read> reads;
  Bytes buffer;
  std::span<const Index> rest = (results ? results_ : definitions_).jobs;
  while (!rest.empty()) {
    jobs.clear();
    reads.clear();
    std::size_t bytes = 0;
    VARVE_TRY(locked([&](JobEngine& engine) {
      for (;
           !rest.empty() && jobs.size() < k_compaction_part_jobs && bytes < k_compaction_part_bytes;
           rest = rest.subspan(1)) {
        const Index index = rest.front();
        const auto saved = frozen_.changed.find(index);
        const Job& job =
            jobs.emplace_back(saved != frozen_.changed.end() ? saved->second : engine.job(index));
        StoredResult value = engine.epoch().result(index);
        if (!results) {
          if (job.state == JobState::completed && value.length != 0) {
            results_.jobs.push_back(index);
          }
          value.place = {job.definition_segment, job.definition_offset};
          value.length = job.definition_length;
        }
        reads.push_back({value, reads.size(), bytes});
        bytes += value.length;
      }
      return Result<void>();
    }));
    buffer.resize(bytes);
    std::vector<Read> by_place = reads;
    std::ranges::sort(by_place, {}, [](const Read& read) { return read.value.place; });
    for (const Read& read : by_place) {
      VARVE_ASSIGN(const ByteSpan value,
                   old_values_->read(jobs[read.job].id, read.value.place, read.value.length));
      std::copy_n(value.data(), value.size(), buffer.data() + read.offset);
    }
    for (const Read& read : reads) {
      const ByteSpan value = ByteSpan(buffer).subspan(read.offset, read.value.length);
      VARVE_TRY(results ? out.add_result(jobs[read.job], read.value.at, value)
                        : out.add_job(jobs[read.job], value));
    }
    if (shared_ && !rest.empty()) {
      VARVE_TRY(sync_part());
    }
  }
  return {};
}

Result<void> Compactor::build() {
  // CURRENT is durable since activation, and these may be what fills the disk. They are not left to
  // the SafeChange, where one that cannot be removed would keep every later epoch too.
  for (const std::string& name : others_.obsolete) {
    const auto remove = [&] {
      (remove_epoch(*epochs_, name) ? report_.removed : report_.left).push_back(name);
    };
    if (old_manifest_.recovery_index.empty()) {
      remove();
    } else {
      // In an epoch with an index, a rotation lists the files of all epochs.
      borrow([&](JobEngine&) { remove(); });
    }
  }
  VARVE_TRY(check_space(needed_bytes_));
  return builder_->add_base([this](BaseWriter& out) -> Result<void> {
    VARVE_TRY(write_values(out, false));
    VARVE_TRY(out.add_schedules(tail_.schedules));
    VARVE_TRY(out.add_gates(gates_));
    VARVE_TRY(write_values(out, true));
    old_values_.reset();
    return {};
  });
}

// Copies and verifies the records up to `end`, and returns their size.
Result<std::uint64_t> Compactor::copy_tail(const LogPosition& end) {
  std::uint64_t total = 0;
  const auto progress = [&](std::uint64_t bytes) -> Result<void> {
    const bool ends_part = total % k_compaction_part_bytes + bytes >= k_compaction_part_bytes;
    total += bytes;
    return ends_part ? sync_part() : Result<void>();
  };
  VARVE_TRY(tail_.advance(*old_segments_, end, *builder_, progress));
  VARVE_TRY(builder_->verify([this](const EpochBuilder::Value& value) {
    if (value.in_base) {
      (value.is_result ? results_ : definitions_).places.push_back(value.place);
    } else {
      tail_values_.push_back(value);
    }
  }));
  return total;
}

Result<void> Compactor::catch_up() {
  VARVE_TRY(copy_tail(tail_.copied));  // verifies the base
  std::uint64_t bytes = k_no_limit;
  for (int round = 0; round < k_max_catch_up_rounds && bytes > k_caught_up_bytes; ++round) {
    VARVE_ASSIGN(const LogPosition end,
                 locked([](JobEngine& engine) { return Result<LogPosition>(log_end(engine)); }));
    VARVE_ASSIGN(bytes, copy_tail(end));
  }
  return {};
}

Result<void> Compactor::switch_epoch(JobEngine& engine) {
  LogWriter& writer = engine.writer();
  VARVE_TRY(copy_tail(log_end(engine)));
  const auto inserted = static_cast<std::size_t>(
      std::ranges::count(tail_values_, false, &EpochBuilder::Value::is_result));
  report_.totals.jobs = definitions_.places.size() + inserted;
  VARVE_ENSURE(report_.totals.jobs + frozen_.past_retention.size() == engine.jobs().size());
  VARVE_ENSURE(results_.places.size() == results_.jobs.size());
  VARVE_ENSURE(tail_.schedules.size() == engine.epoch().schedules().size());
  // With a frontier of 0 the engine would take the store for a new one and ignore its retention.
  VARVE_ASSIGN(const NewEpoch made,
               builder_->finish(tail_.copied.sequence == 1 ? old_manifest_.source_frontier
                                                           : tail_.copied.sequence - 1));
  Bytes current;
  encode_current(made.current, current);
  VARVE_ASSIGN(io::StagedFile staged, stage_root_file(root_, k_current_stage_prefix, current,
                                                      *writer.options().environment,
                                                      {&root_, std::string(k_current_name)}));
  VARVE_ASSIGN(LogWriter::OpenedEpoch opened, writer.open_epoch(made.facts));
  first_number_ = engine.values_.next_number();
  for (const Segment& segment : made.facts.segments) {
    engine.values_.add(made.facts.segments_prefix + segment.name);
  }
  builder_->keep();
  switching_ = true;
  if (auto switched = writer.switch_epoch(staged, made.facts, std::move(opened)); !switched) {
    switching_ = false;  // the writer is poisoned, and knows why
    return switched;
  }
  engine.written_segments_.clear();
  for (const auto& [id, schedule] : tail_.schedules) {
    engine.epoch_.set_revision(id, schedule.revision);
  }
  frozen_.jobs = 0;
  report_.totals.bytes_after = writer.history_bytes();
  return {};
}

Result<void> Compactor::update_jobs() {
  const auto point = [this](JobEngine& engine, Index index, bool is_result, SegmentPlace to) {
    to.segment += first_number_;
    if (is_result) {
      engine.epoch_.move_result(index, to);
    } else {
      engine.jobs_.move_definition(index, to.segment, to.offset);
    }
  };
  for (const Values* values : {&definitions_, &results_}) {
    VARVE_TRY(in_parts(values->jobs.size(), [&](JobEngine& engine, std::size_t i) {
      point(engine, values->jobs[i], values == &results_, values->places[i]);
    }));
  }
  VARVE_TRY(in_parts(tail_values_.size(), [&](JobEngine& engine, std::size_t i) {
    const EpochBuilder::Value& value = tail_values_[i];
    point(engine, engine.jobs().index_of(value.job).value(), value.is_result, value.place);
  }));
  // From the highest index down, so that no expired job changes its index.
  VARVE_TRY(in_parts(report_.totals.expired_jobs, [this](JobEngine& engine, std::size_t) {
    engine.remove(frozen_.past_retention.back());
    frozen_.past_retention.pop_back();
  }));
  return locked([this](JobEngine& engine) {
    engine.values_.forget_before(first_number_);
    engine.first_end_ms_ = frozen_.first_end_ms;
    switching_ = false;
    remove_staged_pointers(root_);
    return Result<void>();
  });
}

Result<CompactionReport> Compactor::run() {
  std::optional<base::Interruptible> never;
  std::vector<model::Removal> old;
  model::SafeChange change;
  change.check = [&]() -> Result<std::vector<model::Removal>> {
    VARVE_TRY(locked([this](JobEngine& engine) { return freeze(engine); }));
    VARVE_TRY(select());
    // The old epoch goes last, so that what its index needs never outlives it.
    for (const std::string& name : others_.indexed) {
      old.push_back({name});
    }
    old.push_back({epoch_name(old_manifest_.epoch_id)});
    return old;
  };
  change.build = [this] { return build(); };
  change.verify = [this] { return catch_up(); };
  change.swap = [&]() -> Result<void> {
    never.emplace(false);
    VARVE_TRY(locked([this](JobEngine& engine) { return switch_epoch(engine); }));
    return update_jobs();
  };
  change.remove = [this](const model::Removal& one) { return remove_epoch(*epochs_, one.file); };
  VARVE_ASSIGN(const model::ChangeOutcome outcome, model::apply_change(change, request_.dry_run));
  if (request_.dry_run) {
    report_.removed = others_.obsolete;
  }
  for (std::size_t i = 0; i < old.size(); ++i) {
    (i < outcome.removed.size() ? report_.removed : report_.left).push_back(old[i].file);
  }
  if (outcome.removal) {
    std::ranges::rotate(report_.removed, report_.removed.end() - 1);
  }
  // After a failure the errors of expired jobs stay until the next compaction.
  for (bool done = request_.dry_run; !done;) {
    done = locked([](JobEngine& engine) { return engine.errors_.shrink_step(); }).value_or(true);
  }
  if (!request_.dry_run) {  // the same holds for their terms
    std::ignore = locked([](JobEngine& engine) { return engine.terms_->shrink(engine.jobs_); });
  }
  return report_;  // the engine still reads its manifest
}

namespace {

struct CompactionAttempt {
  Result<CompactionReport> done;
  std::uint64_t needed_bytes = 0;
};

CompactionAttempt attempt_compaction(const LendEngine& lend, io::Directory& root,
                                     const CompactionRequest& request, bool shared) {
  try {
    Compactor compactor(lend, root, request, shared);
    return {compactor.run(), compactor.needed_bytes()};
  } catch (const std::bad_alloc&) {
    if (!request.automatic) {
      throw;
    }
    return {fail_errno(ENOMEM, "compact", root.path())};
  }
}

}  // namespace

Result<CompactionReport> compact_jobs(JobEngine& engine, const CompactionRequest& request) {
  VARVE_TRY(engine.writer().commit());  // an exception in here must reach the caller's guard
  io::Directory& root = engine.writer().owner().root();
  const LendEngine lend = [&engine](const auto& step) { step(engine); };
  CompactionReport report;
  const auto attempt = [&]() -> Result<void> {
    VARVE_ASSIGN(report, attempt_compaction(lend, root, request, false).done);
    return {};
  };
  VARVE_TRY(io::with_reserve(root, engine.live_epoch_bytes(), attempt));
  return report;
}

Result<CompactionReport> compact_shared_jobs(const LendEngine& lend,
                                             const CompactionRequest& request) {
  io::Directory* root = nullptr;  // any thread may use it
  lend([&root](JobEngine& engine) { root = &engine.writer().owner().root(); });
  CompactionAttempt tried = attempt_compaction(lend, *root, request, true);
  const std::uint64_t needed = tried.needed_bytes;
  if (!tried.done && io::is_out_of_space(tried.done.error()) &&
      needed <= io::free_bytes(*root).value_or(needed) + k_max_reserve_bytes) {
    lend([&](JobEngine& engine) {
      if (request.guard == nullptr || request.guard->usable()) {
        tried.done = compact_jobs(engine, request);
      }
    });
  }
  return std::move(tried.done);
}

}  // namespace varve::tay
