// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/admin/epoch_salvage.hpp"

#include <algorithm>
#include <map>
#include <tuple>
#include <utility>

#include "base/text_coding.hpp"
#include "base/words.hpp"
#include "engine/salvage_context.hpp"
#include "engine/salvage_output.hpp"
#include "engine/tree_copy.hpp"
#include "model/consequences.hpp"
#include "tay/admin/newer_salvage.hpp"
#include "tay/admin/older_epoch_jobs.hpp"
#include "tay/admin/other_jobs.hpp"
#include "tay/admin/repair_impact.hpp"
#include "tay/admin/salvage_from_backup.hpp"
#include "tay/admin/salvage_retention.hpp"
#include "tay/admin/salvaged_terms.hpp"
#include "tay/admin/shared_segments.hpp"
#include "tay/codec/entries.hpp"
#include "tay/payload/v2_records.hpp"
#include "tay/queue/files/terms_file.hpp"
#include "tay/read/log_collector.hpp"
#include "tay/state/replay.hpp"
#include "tay/write/epoch_writer.hpp"

namespace varve::tay {

namespace {

constexpr std::size_t k_max_noted_faults = 100'000;

// What the examination says about the source.
struct EpochSurvey {
  Examination found;
  std::vector<SegmentPlace> applied;                                    // sorted
  std::map<std::pair<std::string, std::uint64_t>, std::string> faults;  // by file and offset
  std::uint64_t fault_count = 0;  // without the units of a later release
  bool rebuild = false;
  bool has_unknown = false;        // in the files' contents
  std::optional<IndexLoss> index;  // of a checkpoint that is rebuilt
  BackupJobs recovered;            // they are in `found`
  SalvagedTerms terms;
  BackupJobs recoverable;          // they would be, with the option `hold`
  std::optional<OtherJobs> other;  // set if `recovered` has those of k_jobs_from_option

  // The word for the first fault in [begin, end) of a file.
  std::string fault_in(const std::string& file, std::uint64_t begin, std::uint64_t end,
                       const char* fallback) const {
    const auto first = faults.lower_bound({file, begin});
    return first != faults.end() && first->first < std::pair(file, end) ? first->second : fallback;
  }
};

// Whether the fault rules out a copy of the manifest, the base and the index.
bool is_below_tail(const Snapshot& snapshot, const Refusal& refusal) {
  if (refusal.kind == RefusalKind::discovery) {
    return false;
  }
  if (!refusal.file.starts_with(snapshot.segments_prefix)) {
    return refusal.file.empty() || refusal.file.starts_with(k_epochs_name);
  }
  const auto id =
      segment_id_of(std::string_view(refusal.file).substr(snapshot.segments_prefix.size()));
  return id && *id <= snapshot.v2->base_segments().size();
}

Result<EpochSurvey> survey_epoch(io::FileSystem& files, const Snapshot& snapshot,
                                 const SalvageRequest& request, const LogWriterOptions& options,
                                 FindingSink& findings) {
  EpochSurvey out;
  out.rebuild = request.options.contains("renumber") || !snapshot.v2->manifest;
  ExamineRequest examine_with{.threads = request.threads, .budgets = options.budgets};
  examine_with.refused = [&](const Refusal& refusal) {
    findings.add(salvage_finding(snapshot, refusal));
    out.has_unknown = out.has_unknown || (refusal.verdict == Verdict::unknown &&
                                          refusal.kind != RefusalKind::discovery);
    out.rebuild = out.rebuild || is_below_tail(snapshot, refusal);
    out.fault_count += refusal.is_newer ? 0 : 1;
    if (out.faults.size() < k_max_noted_faults) {
      out.faults.try_emplace({refusal.file, refusal.offset.value_or(0)}, refusal.word);
    }
  };
  examine_with.warned = [&](const Finding& finding) {
    if (finding.severity == Severity::error) {
      findings.add(finding);
    }
  };
  examine_with.applied = [&out](std::size_t segment, std::uint64_t offset) {
    out.applied.push_back(
        {static_cast<std::uint32_t>(segment), static_cast<std::uint32_t>(offset)});
  };
  tell_surroundings(snapshot, true, findings);
  VARVE_ASSIGN(out.found, examine(snapshot, examine_with));
  tell_surroundings(snapshot, false, findings);
  if (out.found.newer) {
    return out;
  }
  if (!snapshot.segments_directory) {
    return fail(ErrorCode::damaged, "missing_epoch",
                "the current epoch cannot be found; restore CURRENT and its epoch from a backup",
                snapshot.path);
  }
  if (const auto backup = request.options.find(k_jobs_from_option);
      backup != request.options.end()) {
    VARVE_ASSIGN(out.other,
                 join_other_jobs(files, snapshot, backup->second,
                                 {.threads = request.threads, .budgets = options.budgets},
                                 out.found, out.recovered));
    out.rebuild = true;
  } else if (out.rebuild) {
    VARVE_ASSIGN(out.index, find_index_loss(snapshot, out.found));
    VARVE_ASSIGN(out.recoverable, find_jobs_in_backups(files, snapshot, out.found, out.index,
                                                       request, options.budgets));
    VARVE_TRY(find_jobs_in_older_epochs(snapshot, out.found, out.index, options.budgets.event,
                                        out.recoverable));
  }
  if (request.options.contains("hold") && !out.other) {
    std::swap(out.recovered, out.recoverable);
    add_backup_jobs(out.recovered, out.found);
    std::ranges::copy(out.recovered.replayed, std::back_inserter(out.applied));
  }
  if (!out.recovered.jobs.empty() && !out.recovered.from.empty()) {
    VARVE_TRY(out.terms.add_from_backup(files, *snapshot.root, out.recovered.from, out.found));
    out.terms.expect_additions();
  }
  // Jobs also return with the bytes of a fill. A copy that cannot be read is passed over.
  for (const std::string& copy : model::context_of(request).copies) {
    if (!model::context_of(request).abandoned_copies.contains(copy)) {
      std::ignore = out.terms.add_from_backup(files, *snapshot.root, copy, out.found);
    }
  }
  std::ranges::sort(out.applied);
  return out;
}

model::Treatment epoch_treatment(const Snapshot& snapshot, const model::TreeEntry& entry) {
  const bool in_epochs = entry.path.substr(0, entry.path.find('/')) == k_epochs_name;
  const bool is_own = entry.is_directory() ? in_epochs : entry.path == k_lock_name;
  return salvage_treatment(snapshot, entry, is_own, in_epochs);
}

// One pass: decides what becomes of each byte and, with an output, puts it there.
class EpochSalvage {
 public:
  EpochSalvage(const Snapshot& snapshot, const EpochSurvey& survey, const LogWriterOptions& options,
               const SalvageRequest& request, model::SalvageOutput* output)
      : snapshot_(snapshot),
        request_(request),
        survey_(survey),
        found_(survey.found),
        options_(options),
        output_(output),
        manifest_(snapshot.v2->manifest.value_or(Manifest())),
        meaning_{2, options.budgets.event},
        wanted_(log_schema().fields.size(), true),
        impact_(snapshot, found_, request, options.budgets.event) {}

  Result<SalvageReport> run(io::FileSystem& files, Verdict side_files) {
    report_.path = snapshot_.path;
    report_.format = "tay";
    // The format cannot judge a store without CURRENT, but its epoch was found and understood.
    const bool lost_current = snapshot_.marker(k_current_name) == nullptr && !survey_.has_unknown;
    report_.verdict =
        worse(lost_current ? Verdict::damaged : salvage_verdict(snapshot_, found_), side_files);
    report_.absent_unknown = lacks_segment_bytes(snapshot_, found_);
    report_.unknown_records = found_.totals.unknown;
    if (survey_.rebuild) {
      begin_new_manifest(files);
    }
    next_sequence_ = manifest_.tail_first_sequence;
    if (output_ != nullptr) {
      VARVE_TRY(begin_store(files));
    }
    VARVE_TRY(take_markers());
    VARVE_TRY(survey_.rebuild ? rebuild() : copy());
    report_.lost.records = found_.totals.lost;
    report_.detail.set("store_id", base::to_hex(manifest_.store_id))
        .set("epoch", survey_.rebuild ? "rebuilt" : "copied");
    VARVE_ASSIGN(const Holds holds, state_impact(files));
    // Without both of its files of terms, a queue looks like one that never had any.
    if (const std::string& backup = survey_.terms.lost_terms_from(); !backup.empty()) {
      report_.verdict = worse(report_.verdict, Verdict::damaged);
      VARVE_ASSIGN(auto stated, survey_.terms.consequences(files, *snapshot_.root, found_));
      for (Consequence& one : stated) {
        model::add_consequence(report_, std::move(one));
      }
      model::state_taken_from(backup, request_, report_);
    }
    if (output_ != nullptr) {
      VARVE_TRY(end_store(files, holds));
    }
    return std::move(report_);
  }

 private:
  // Returns the holds of the new store.
  Result<Holds> state_impact(io::FileSystem& files) {
    if (survey_.other) {
      for (const Consequence& one : survey_.other->consequences) {
        model::add_consequence(report_, one);
      }
      return survey_.other->holds;
    }
    VARVE_ASSIGN(const Examination prefix, replay_kept_prefix());
    const Examination& kept = has_shorter_state() ? prefix : found_;
    const model::SalvageContext& context = model::context_of(request_);
    if (!context.is_survey && (report_.verdict != Verdict::clean || context.lost_end_bytes)) {
      impact_.count_schedules(find_lost_schedules(files, snapshot_, kept.epoch.schedules(),
                                                  request_, options_.budgets));
    }
    if (survey_.index) {
      impact_.count_index(*survey_.index);
    }
    impact_.count_backup(request_.options.contains("hold") ? survey_.recovered
                                                           : survey_.recoverable);
    return impact_.finish(kept.jobs, survey_.rebuild, report_);
  }

  // The survey has also applied the records after the prefix that a copy keeps.
  bool has_shorter_state() const { return !survey_.rebuild && report_.set_aside.records != 0; }

  // Empty unless has_shorter_state().
  Result<Examination> replay_kept_prefix() const {
    if (!has_shorter_state()) {
      return Examination();
    }
    return examine_before(snapshot_, found_.segments, first_left_out_,
                          {.threads = options_.threads, .budgets = options_.budgets});
  }

  void begin_new_manifest(io::FileSystem& files) {
    io::Environment& environment = *options_.environment;
    const Manifest old = std::exchange(manifest_, Manifest());
    manifest_.store_id = is_zero(old.store_id) ? snapshot_.store_id.value_or(Id{}) : old.store_id;
    for (const Segment& segment : found_.segments) {
      if (is_zero(manifest_.store_id) && segment.header) {
        manifest_.store_id = segment.header->store_id;
      }
    }
    for (Id* id : {&manifest_.store_id, &manifest_.epoch_id}) {
      while (is_zero(*id)) {
        environment.random(*id);
      }
    }
    manifest_.captured_at = wall_clock_ms(environment);
    const Manifest setting = manifest_with_retention(files, snapshot_, request_, report_);
    manifest_.retention_hours = setting.retention_hours;
    manifest_.retention_minutes = setting.retention_minutes;
    // The engine obeys a manifest's retention only if the epoch has a source.
    if (setting.source_frontier != 0 || setting.source_segments != 0) {
      manifest_.source_frontier = std::max<std::uint64_t>(found_.totals.records, 1);
    }
    manifest_.tail_segment_id = manifest_.tail_first_sequence = 1;
  }

  Result<void> begin_store(io::FileSystem& files) {
    VARVE_ASSIGN(root_, files.make_directories(output_->store_path()));
    tree_.emplace(*root_, omissions_);
    const std::string segments = epoch_path(manifest_.epoch_id) + "/segments";
    VARVE_TRY(tree_->make_directories(segments));
    VARVE_ASSIGN(segments_, model::open_directory_below(*root_, segments));
    SegmentHeader first{manifest_.tail_segment_id, manifest_.tail_first_sequence,
                        manifest_.store_id};
    if (!survey_.rebuild) {
      VARVE_ASSIGN(first, share_segments(snapshot_, found_, request_, first, *root_));
    }
    series_.emplace(*segments_, first, options_.rotation_bytes);
    return {};
  }

  std::string manifest_path() const { return epoch_path(manifest_.epoch_id) + "/MANIFEST"; }

  Result<void> take_markers() {
    for (const Snapshot::Marker& marker : snapshot_.markers) {
      const std::string name = io::split_path(marker.name).name;
      const std::uint64_t size = marker.identity.size_bytes;
      SalvageRange range = model::make_range(marker.name, 0, size, name, Fate::rebuilt,
                                             survey_.fault_in(marker.name, 0, size + 1, ""));
      if (range.reason.empty()) {
        report_.add(std::move(range));
        continue;
      }
      VARVE_ASSIGN(const auto file, open_listed(*snapshot_.root, marker.name));
      VARVE_TRY(model::save_range(output_, report_, model::reader_of(*file), name, range));
    }
    return {};
  }

  Result<void> copy_file(const std::string& path, const io::FileIdentity& identity,
                         std::uint64_t records) {
    if (tree_ && model::may_share(request_, path)) {
      VARVE_TRY(tree_->make_directories(io::split_path(path).parent));
      VARVE_TRY(clone_or_copy(snapshot_, path, identity, *root_));
    } else if (tree_) {
      VARVE_TRY(tree_->copy(open_listed(*snapshot_.root, path),
                            {path, identity.size_bytes, std::nullopt, identity}, path));
    }
    SalvageRange range = model::make_range(path, 0, identity.size_bytes, "file");
    range.records = records;
    report_.add(std::move(range));
    return {};
  }

  Result<void> copy() {
    for (const auto& [path, identity] : snapshot_.v2->index_files) {
      // A fill is refused if it reduces the intact records, and a rebuilt epoch counts these too.
      const auto older = std::ranges::find(found_.older, path, &Segment::name);
      VARVE_TRY(copy_file(path, identity, older != found_.older.end() ? older->records : 0));
    }
    for (std::size_t i = 0; i < found_.segments.size(); ++i) {
      const Segment& segment = found_.segments[i];
      VARVE_TRY(
          segment.id < manifest_.tail_segment_id
              ? copy_file(segment_path_at(snapshot_, found_, i), segment.identity, segment.records)
              : take_segment(i));
    }
    return {};
  }

  Result<void> rebuild() {
    for (std::size_t i = 0; i < found_.segments.size() + found_.older.size(); ++i) {
      VARVE_TRY(take_segment(i));
    }
    return series_ ? write_renumbered_base() : Result<void>();
  }

  // The available jobs are numbered from 1.
  Result<void> write_renumbered_base() {
    const JobList& jobs = found_.jobs.jobs();
    std::vector<std::pair<std::uint64_t, std::uint32_t>> available;
    for (std::uint32_t index = 0; index < jobs.size(); ++index) {
      if (jobs[index].available_sequence != 0) {
        available.emplace_back(jobs[index].available_sequence, index);
      }
    }
    std::ranges::sort(available);
    const auto from_disk = [&](std::span<const std::uint32_t> order, const TakeBaseJob& take) {
      const auto renumber = [&](std::uint32_t index, ByteSpan definition, ByteSpan result) {
        Job job = jobs[index];
        if (job.available_sequence != 0) {
          const auto rank =
              std::ranges::upper_bound(available, std::pair(job.available_sequence, index));
          job.available_sequence = static_cast<std::uint64_t>(rank - available.begin());
        }
        return take(index, job, definition, result);
      };
      return for_each_salvaged_job(snapshot_, found_, survey_.recovered, order, renumber);
    };
    return write_base(*series_, found_.epoch, found_.jobs.gates(), found_.jobs.sorted(), from_disk,
                      manifest_);
  }

  Result<void> take_segment(std::size_t index) {
    const Segment& segment = segment_at(found_, index);
    const std::string path = segment_path_at(snapshot_, found_, index);
    VARVE_ASSIGN(const auto file, open_segment(snapshot_, found_, index));
    const std::string stem = (index < found_.segments.size() ? "segment-" : "older-segment-") +
                             std::to_string(index < found_.segments.size() ? segment.id : index);
    std::uint64_t at = 0;
    std::optional<std::uint64_t> before;
    const auto lose_to = [&](std::uint64_t end,
                             std::optional<std::uint64_t> after) -> Result<void> {
      if (at >= end) {
        return {};
      }
      SalvageRange range = model::make_range(path, at, end - at, "bytes", Fate::lost,
                                             survey_.fault_in(path, at, end, "not_understood"));
      range.first_seq = before;
      range.last_seq = after;
      return model::save_sparse_range(output_, report_, *file, model::reader_of(*file), stem,
                                      range);
    };
    if (segment.header) {
      at = k_header_bytes;
      report_.add(model::make_range(path, 0, at, "header", Fate::rebuilt));
    }
    for (const LogRun& run : segment.runs) {
      VARVE_TRY(lose_to(run.begin, run.first_sequence));
      VARVE_TRY(take_run(*file, index, path, run));
      at = run.end;
      before = run.first_sequence + run.count - 1;
    }
    if (segment.footer && segment.bytes() - at == k_footer_bytes) {
      report_.add(model::make_range(path, at, k_footer_bytes, "footer", Fate::rebuilt));
      return {};
    }
    return lose_to(segment.bytes(), std::nullopt);
  }

  Result<void> take_run(const io::File& file, std::size_t index, const std::string& path,
                        const LogRun& run) {
    VARVE_TRY(read_run(file, run, bytes_));
    LogCollector aside(filter_, meaning_, segment_at(found_, index).id, wanted_, k_u64_max,
                       nullptr);
    Result<void> done;
    for_each_record(
        bytes_, run.begin, [&](const RecordHeader& header, std::uint64_t offset, ByteSpan payload) {
          const SegmentPlace place{static_cast<std::uint32_t>(index),
                                   static_cast<std::uint32_t>(offset)};
          const bool applied = std::ranges::binary_search(survey_.applied, place);
          prefix_ended_ = prefix_ended_ || !applied || header.sequence != next_sequence_++;
          SalvageRange range = model::make_range(path, offset, header.frame_bytes(), "records");
          range.records = 1;
          range.first_seq = range.last_seq = header.sequence;
          const bool kept = survey_.rebuild ? applied : !prefix_ended_;
          if (index < found_.segments.size()) {
            impact_.see(header, payload, kept);
          }
          if (!kept) {
            first_left_out_ = std::min(first_left_out_, place);
            range.fate = Fate::set_aside;
            range.reason = survey_.fault_in(path, offset, offset + 1,
                                            survey_.rebuild ? "not_in_state" : "behind_gap");
            if (output_ != nullptr) {
              range.saved_as = aside_.name();
              aside.record(header, offset, payload);
            }
          } else if (series_ && !survey_.rebuild && header.sequence >= series_->next_sequence()) {
            done = series_->add(header.type, header.schema, payload);
          }
          report_.add(std::move(range));
          return done.has_value();
        });
    VARVE_TRY(done);
    if (output_ == nullptr) {
      return {};
    }
    aside.finish();
    render_log(aside.batch(), {}, aside_.text());
    return aside_.flush(*output_);
  }

  Result<void> end_store(io::FileSystem& files, const Holds& holds) {
    VARVE_TRY(series_->finish());
    VARVE_TRY(segments_->sync());
    VARVE_TRY(aside_.finish(*output_));
    Bytes manifest;
    if (survey_.rebuild) {
      encode_manifest(manifest_, manifest);
    } else {
      manifest = snapshot_.marker(manifest_path())->bytes;
    }
    std::map<std::string, Bytes> small = {{std::string(k_lock_name), {}}};
    if (snapshot_.listing.store) {
      encode_store(manifest_.store_id, small[std::string(k_store_name)]);
    }
    encode_marker(k_store_v2_magic, manifest_.store_id, small[std::string(k_store_v2_name)]);
    encode_current({manifest_.store_id, manifest_.epoch_id, base::sha256(manifest)},
                   small[std::string(k_current_name)]);
    small[manifest_path()] = std::move(manifest);
    for (const auto& [path, bytes] : small) {
      VARVE_TRY(tree_->write(path, base::as_text(bytes)));
    }
    VARVE_TRY(tree_->sync());
    VARVE_TRY(survey_.terms.write(*snapshot_.root, *root_));
    VARVE_TRY(holds.empty() ? root_->sync() : write_holds(*root_, holds));
    return check_and_note_end(files);
  }

  Result<void> check_and_note_end(io::FileSystem& files) const {
    VARVE_ASSIGN(const Snapshot written, take_snapshot(files, output_->store_path(), k_no_limit));
    VARVE_ASSIGN(const Examination again,
                 examine(written, {.threads = options_.threads, .budgets = options_.budgets}));
    std::uint64_t records = again.totals.records;
    for (const Segment& older : again.older) {
      records += older.records;
    }
    const bool same = survey_.rebuild
                          ? again.jobs.states() == found_.jobs.states() &&
                                again.jobs.gates() == found_.jobs.gates() &&
                                again.epoch.schedules().size() == found_.epoch.schedules().size()
                          : records == report_.kept.records;
    if (again.first || !same) {
      return fail(ErrorCode::damaged, "salvage_check",
                  "the new store does not contain what was written", output_->store_path());
    }
    if (!snapshot_.durable_end) {
      return {};
    }
    return create_end_note(*root_,
                           end_of_segments(manifest_.store_id, manifest_.epoch_id, again.segments));
  }

  const Snapshot& snapshot_;
  const SalvageRequest& request_;
  const EpochSurvey& survey_;
  const Examination& found_;
  const LogWriterOptions& options_;
  model::SalvageOutput* output_;  // null in a dry run
  Manifest manifest_;             // of the new store
  RecordMeaning meaning_;
  std::vector<bool> wanted_;
  SalvageImpact impact_;
  SegmentPlace first_left_out_ = {~0U, ~0U};
  LogFilter filter_;
  SalvageReport report_;
  std::uint64_t next_sequence_ = 0;
  bool prefix_ended_ = false;
  Bytes bytes_;

  std::unique_ptr<io::Directory> root_;
  std::unique_ptr<io::Directory> segments_;
  model::Omissions omissions_;
  std::optional<model::TreeCopy> tree_;
  std::optional<SegmentSeries> series_;
  model::LineFile aside_{"records.jsonl"};
};

}  // namespace

model::Treatment salvage_treatment(const Snapshot& snapshot, const model::TreeEntry& entry,
                                   bool is_own, bool is_reserved) {
  using model::Treatment;
  const auto is_in = [&entry](const std::vector<std::string>& paths) {
    return std::ranges::find(paths, entry.path) != paths.end();
  };
  if (is_in(snapshot.listing.staging) || is_side_stage(entry.path)) {
    return {Treatment::leave, "temporary"};
  }
  if (is_own || (entry.path == k_durable_end_name && entry.is_file())) {
    return {Treatment::handled};
  }
  // A salvage writes the holds again, for the jobs that it keeps, and the rest of damaged terms.
  if (entry.path.starts_with(k_terms_name) && has_damaged_terms(*snapshot.root)) {
    return {Treatment::aside};
  }
  const model::EntryRule* const rule = model::rule_for(k_entries, entry.path);
  const bool is_side_file = rule != nullptr && rule->role != model::SideRole::none &&
                            entry.parent.empty() && !entry.path.starts_with(k_holds_name);
  const bool is_ignored = is_side_file || (!is_reserved && is_in(snapshot.listing.ignored));
  return {entry.is_file() && is_ignored ? Treatment::foreign : Treatment::aside};
}

Finding salvage_finding(const Snapshot& snapshot, const Refusal& refusal) {
  Finding finding = to_finding(refusal);
  if (explain_damaged_version(snapshot, refusal, finding)) {
    finding.verdict = Verdict::damaged;
  }
  return finding;
}

Verdict salvage_verdict(const Snapshot& snapshot, const Examination& found) {
  return found.first ? salvage_finding(snapshot, *found.first).verdict : found.verdict();
}

bool lacks_segment_bytes(const Snapshot& snapshot, const Examination& found) {
  const auto has_problem = [&](std::string_view words) {
    return std::ranges::any_of(snapshot.problems, [&](const Refusal& problem) {
      return base::lists_word(words, problem.word);
    });
  };
  const bool is_cut = std::ranges::any_of(found.segments, [&](const Segment& segment) {
    return !segment.footer && &segment != &found.segments.back();
  });
  return found.lacks_durable_end || lacks_last_segment(snapshot) ||
         lacks_segment_before_end(snapshot, found) ||
         has_problem("zero_byte_segment missing_history base_segment_size") ||
         (found.totals.lost != 0 && (is_cut || has_problem("noncontiguous_ids")));
}

Result<SalvageReport> salvage_epoch(io::FileSystem& files, const Snapshot& snapshot,
                                    const SalvageRequest& request, const LogWriterOptions& options,
                                    Verdict side_files, FindingSink& findings) {
  VARVE_ASSIGN(const EpochSurvey survey, survey_epoch(files, snapshot, request, options, findings));
  if (survey.found.newer) {
    const std::uint64_t faults = survey.fault_count + (side_files != Verdict::clean ? 1 : 0);
    return salvage_newer_store(files, snapshot, survey.found, faults, request, findings);
  }
  const auto rule = [&](const model::TreeEntry& entry) -> model::Treatment {
    if (survey.terms.has_additions() &&
        (entry.path == k_terms_name || entry.path == k_terms_copy_name) &&
        !has_damaged_terms(*snapshot.root)) {
      return {model::Treatment::handled};
    }
    return epoch_treatment(snapshot, entry);
  };
  VARVE_ASSIGN(const auto others, model::OtherFiles::find(*snapshot.root, rule));
  return model::salvage_with(
      files, request, model::LostAndFound::beside, others, findings,
      [&](model::SalvageOutput* output, FindingSink&) {
        return EpochSalvage(snapshot, survey, options, request, output).run(files, side_files);
      });
}

}  // namespace varve::tay
