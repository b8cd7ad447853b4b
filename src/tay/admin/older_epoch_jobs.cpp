// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/admin/older_epoch_jobs.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

#include "tay/admin/base_loss.hpp"
#include "tay/payload/v2_records.hpp"
#include "tay/read/log_pass.hpp"
#include "tay/read/window.hpp"
#include "tay/state/replay.hpp"

namespace varve::tay {

namespace {

// An id can be used again after its job has expired.
bool is_later_state(const Job& job, const Job& other) {
  return std::tie(job.inserted_at, job.revision) > std::tie(other.inserted_at, other.revision);
}

class OlderEpochSearch {
 public:
  OlderEpochSearch(const Snapshot& snapshot, const Examination& found, const BaseLoss& loss,
                   const EventBudget& budget, BackupJobs& out)
      : snapshot_(snapshot), found_(found), loss_(loss), budget_(budget), out_(out) {}

  Result<void> run() {
    VARVE_TRY(walk_segments());
    VARVE_TRY(read_records(k_type_snapshot, k_event_schema, &OlderEpochSearch::see_snapshot));
    for (auto& [id, saved] : latest_) {
      std::vector<SegmentPlace> replayed;
      const auto known = out_.jobs.find(id);
      if (replay_orphans(loss_, 0, saved, replayed) &&
          (known == out_.jobs.end() || is_later_state(saved.job, known->second.job))) {
        out_.replayed.insert(out_.replayed.end(), replayed.begin(), replayed.end());
        out_.jobs.insert_or_assign(id, std::move(saved));
      }
    }
    VARVE_TRY(read_records(std::to_underlying(Schema2Type::result), k_schema2,
                           &OlderEpochSearch::see_result));
    // A job that has lost only its result is written from these values too.
    std::ranges::sort(with_result_);
    return for_each_job(
        snapshot_, found_, with_result_,
        [this](std::uint32_t index, const JobValues& values) -> Result<bool> {
          const ByteSpan bytes = values.definition.bytes;
          out_.jobs.at(found_.jobs.jobs()[index].id).definition.assign(bytes.begin(), bytes.end());
          return true;
        });
  }

 private:
  Result<void> walk_segments() {
    LogPassOptions options = reading_options(snapshot_, {}, 1);
    options.from_start = options.has_highest = false;
    options.file_prefix.clear();
    for (const auto& [path, identity] : snapshot_.v2->index_files) {
      const auto id = segment_id_of(io::split_path(path).name);
      if (!id) {
        continue;
      }
      std::vector<Segment> one(1);
      one[0].id = *id;
      one[0].name = path;
      one[0].identity = identity;
      VARVE_TRY(run_log_pass(*snapshot_.root, one, options));
      if (!one[0].header || one[0].header->store_id == snapshot_.store_id) {
        segments_.push_back(std::move(one[0]));
      }
    }
    return {};
  }

  Result<void> read_records(std::uint8_t type, std::uint8_t schema,
                            void (OlderEpochSearch::*see)(ByteSpan)) {
    Bytes bytes;
    for (const Segment& segment : segments_) {
      VARVE_ASSIGN(const auto file, open_listed(*snapshot_.root, segment.name));
      for (const LogRun& run : segment.runs) {
        VARVE_TRY(read_run(*file, run, bytes));
        for_each_record(bytes, run.begin,
                        [&](const RecordHeader& header, std::uint64_t, ByteSpan payload) {
                          if (header.type == type && header.schema == schema) {
                            (this->*see)(payload);
                          }
                          return true;
                        });
      }
    }
    return {};
  }

  void see_snapshot(ByteSpan payload) {
    V2Snapshot stored;
    if (decode_snapshot(payload, budget_, stored) || found_.jobs.find(stored.job.id) != nullptr ||
        !loss_.ids.contains(stored.job.id)) {
      return;
    }
    const auto [known, is_first] = latest_.try_emplace(stored.job.id);
    if (BackupJob& saved = known->second; is_first || is_later_state(stored.job, saved.job)) {
      saved.job = stored.job;
      saved.definition.assign(stored.definition.begin(), stored.definition.end());
      saved.queue_key = stored.queue_key;
      saved.worker_key = stored.worker_key;
      saved.is_from_older_epoch = true;
    }
  }

  void see_result(ByteSpan payload) {
    Schema2Record record;
    if (decode_schema2(Schema2Type::result, payload, budget_, record)) {
      return;
    }
    // An earlier job with the same id has recorded its result before this one was inserted.
    const auto is_its_result = [&record](const Job& job) {
      return job.state == JobState::completed && job.revision == record.expected_revision &&
             job.inserted_at <= record.at;
    };
    auto saved = out_.jobs.find(record.job_id);
    if (const auto own = found_.jobs.index_of(record.job_id);
        saved == out_.jobs.end() && own && found_.epoch.result(*own).length == 0 &&
        is_its_result(found_.jobs.jobs()[*own])) {
      saved = out_.jobs.try_emplace(record.job_id).first;
      saved->second.job = found_.jobs.jobs()[*own];
      saved->second.is_lost = false;
      saved->second.is_from_older_epoch = true;
      with_result_.push_back(*own);
    }
    if (saved != out_.jobs.end() && saved->second.result.empty() &&
        is_its_result(saved->second.job)) {
      saved->second.result.assign(record.result.begin(), record.result.end());
      saved->second.result_at = record.at;
    }
  }

  const Snapshot& snapshot_;
  const Examination& found_;
  const BaseLoss& loss_;
  const EventBudget& budget_;
  BackupJobs& out_;
  std::vector<Segment> segments_;
  std::map<Id, BackupJob> latest_;          // the snapshots of lost jobs
  std::vector<std::uint32_t> with_result_;  // the surviving jobs that regain a result
};

}  // namespace

Result<void> find_jobs_in_older_epochs(const Snapshot& snapshot, const Examination& found,
                                       const std::optional<IndexLoss>& index,
                                       const EventBudget& budget, BackupJobs& out) {
  // Without any sign of an index, another epoch is only what a compaction has left behind.
  const V2State& state = *snapshot.v2;
  const std::string own_index =
      epoch_path(state.current.epoch_id) + '/' + std::string(k_recovery_name);
  if (!index || !index->may_have_lost() ||
      !(state.manifest || state.index_files.contains(own_index))) {
    return {};
  }
  VARVE_ASSIGN(const BaseLoss loss, find_base_loss(snapshot, found, index, budget));
  return OlderEpochSearch(snapshot, found, loss, budget, out).run();
}

}  // namespace varve::tay
