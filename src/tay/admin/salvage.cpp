// SPDX-License-Identifier: MIT OR Apache-2.0
#include "varve/salvage.hpp"

#include <algorithm>
#include <map>
#include <optional>
#include <tuple>
#include <utility>

#include "base/text_coding.hpp"
#include "engine/salvage_output.hpp"
#include "io/read_meter.hpp"
#include "model/options.hpp"
#include "tay/admin/epoch_salvage.hpp"
#include "tay/admin/newer_salvage.hpp"
#include "tay/admin/other_jobs.hpp"
#include "tay/admin/repair_impact.hpp"
#include "tay/admin/salvage_choice.hpp"
#include "tay/admin/shared_segments.hpp"
#include "tay/admin/write_steps.hpp"
#include "tay/commands/append.hpp"
#include "tay/format_options.hpp"
#include "tay/read/examine.hpp"
#include "tay/read/log_collector.hpp"
#include "tay/read/refusal.hpp"
#include "tay/read/window.hpp"
#include "tay/write/activation.hpp"
#include "tay/write/initialize.hpp"

namespace varve::tay {

namespace {

constexpr std::size_t k_waiting_bytes = std::size_t{16} << 20;
constexpr std::size_t k_most_reasons = 100'000;

// The words that were said of places in segments.
class Reasons {
 public:
  // What is said of a segment always names a place in it.
  void add(const Refusal& refusal) {
    if (refusal.segment_id && words_.size() < k_most_reasons) {
      words_.try_emplace({*refusal.segment_id, refusal.offset.value_or(0)}, refusal.word);
    }
  }
  std::string in(std::uint64_t segment, std::uint64_t begin, std::uint64_t end) const {
    const auto found = words_.lower_bound({segment, begin});
    return found != words_.end() && found->first < std::pair(segment, end) ? found->second
                                                                           : "not_understood";
  }

 private:
  std::map<std::pair<std::uint64_t, std::uint64_t>, std::string> words_;
};

// Whose history this is: STORE's, unless no segment is of that store and all are of one other.
// Without STORE the first sound header decides.
std::optional<Id> owner_of(const std::vector<Segment>& segments, const std::optional<Id>& marked) {
  std::optional<Id> first;
  bool agree = true;
  for (const Segment& segment : segments) {
    if (!segment.header) {
      continue;
    }
    if (segment.header->store_id == marked) {
      return marked;
    }
    first = first.value_or(segment.header->store_id);
    agree = agree && segment.header->store_id == *first;
  }
  return first && (agree || !marked) ? first : marked;
}

bool is_foreign(const Segment& segment, const std::optional<Id>& owner) {
  return segment.header && segment.header->store_id != owner;
}

// Segments in the order of their records, whatever their names say. Those of another store come
// last, and so do copies: of segments that begin alike the fullest counts.
std::vector<const Segment*> in_log_order(const std::vector<Segment>& segments,
                                         const std::optional<Id>& owner) {
  struct Place {
    bool last = false;
    std::uint64_t first_sequence = 0;
    const Segment* segment = nullptr;
  };
  std::vector<Place> places;
  std::uint64_t first = 0;  // a segment of which nothing is known stays behind its neighbour
  for (const Segment& segment : segments) {
    if (segment.header) {
      first = segment.header->first_sequence;
    } else if (!segment.runs.empty()) {
      first = segment.runs.front().first_sequence;
    }
    places.push_back({is_foreign(segment, owner), first, &segment});
  }
  std::ranges::stable_sort(places, [](const Place& a, const Place& b) {
    return std::tuple(a.last, a.first_sequence, b.segment->records) <
           std::tuple(b.last, b.first_sequence, a.segment->records);
  });
  for (std::size_t i = 1; i < places.size(); ++i) {
    places[i].last = places[i].last || (places[i].segment->records != 0 &&
                                        places[i].first_sequence == places[i - 1].first_sequence);
  }
  std::ranges::stable_partition(places, [](const Place& place) { return !place.last; });
  std::vector<const Segment*> out;
  for (const Place& place : places) {
    out.push_back(place.segment);
  }
  return out;
}

Budgets unlimited(Budgets budgets) {
  budgets.retained_jobs = budgets.retained_bytes = budgets.retained_nodes = k_no_limit;
  budgets.recovery_deadline_ms = budgets.activation_deadline_ms = k_no_limit;
  budgets.activation_window_ms = k_no_limit;
  return budgets;
}

// One pass over the proven records: decides what becomes of each byte and, with an output, puts it
// there.
class Salvage {
 public:
  Salvage(const Snapshot& snapshot, const Examination& found, const Reasons& reasons,
          const SalvageRequest& request, const LogWriterOptions& options)
      : snapshot_(snapshot),
        request_(request),
        found_(found),
        reasons_(reasons),
        options_(options),
        renumber_(request.options.contains("renumber")),
        chooser_(renumber_, options.budgets.event),
        impact_(snapshot, found, request, options.budgets.event),
        wanted_(model::project(log_schema(), {})) {
    meaning_.budget = options.budgets.event;
    store_id_ = owner_of(found.segments, snapshot.store_id);
    report_.path = snapshot.path;
    report_.format = "tay";
    report_.verdict = salvage_verdict(snapshot, found);
    report_.absent_unknown = lacks_segment_bytes(snapshot, found);
    report_.unknown_records = found.totals.unknown;
  }

  Result<SalvageReport> run(io::FileSystem& files, model::SalvageOutput* output,
                            Verdict side_files) {
    report_.verdict = worse(report_.verdict, side_files);
    output_ = output;
    if (output_ != nullptr) {
      VARVE_TRY(begin_store(files));
    }
    VARVE_TRY(look_at_markers());
    VARVE_TRY(look_at_strangers());
    for (const Segment* segment : in_log_order(found_.segments, store_id_)) {
      VARVE_TRY(take_segment(*segment));
    }
    report_.lost.records = found_.totals.lost;
    VARVE_ASSIGN(const Holds holds, impact_.finish(chooser_.jobs(), renumber_, report_));
    if (output_ != nullptr) {
      VARVE_TRY(holds.empty() ? Result<void>() : write_holds(writer_->owner().root(), holds));
      VARVE_TRY(end_store(files));
    }
    report_.detail.set("jobs", std::uint64_t{chooser_.jobs().size()}).set("renumbered", renumber_);
    if (renumber_) {
      report_.detail.set("changed_records", changed_).set("bridged_records", chooser_.bridged());
    }
    return std::move(report_);
  }

 private:
  Result<void> begin_store(io::FileSystem& files) {
    InitializeOptions initialize_options;
    initialize_options.environment = options_.environment;
    // A renumbered log is another one: it gets an id of its own.
    if (store_id_ && !renumber_) {
      initialize_options.store_id = store_id_;
    }
    VARVE_ASSIGN(Ownership owner, initialize(files, output_->store_path(), initialize_options));
    if (const auto& id = initialize_options.store_id) {
      VARVE_ASSIGN(const SegmentHeader next,
                   share_segments(snapshot_, found_, request_, {1, 1, *id}, owner.root()));
      VARVE_TRY(owner.segments()->sync());
      shared_records_ = next.first_sequence - 1;
    }
    VARVE_ASSIGN(Candidate candidate, recovered(std::move(owner), options_));
    report_.detail.set("store_id", base::to_hex(candidate.facts.store_id));
    VARVE_ASSIGN(LogWriter writer, activated(candidate, options_));
    writer_.emplace(std::move(writer));
    return {};
  }

  Result<void> end_store(io::FileSystem& files) {
    VARVE_TRY(writer_->commit(true));
    VARVE_TRY(writer_->sync());
    writer_.reset();  // lets go of the lock
    VARVE_TRY(aside_.finish(*output_));
    VARVE_TRY(changes_.finish(*output_));
    VARVE_ASSIGN(const Candidate again,
                 recovered(files, output_->store_path(), options_, Replayed::jobs));
    if (again.facts.totals.records != chooser_.taken()) {
      return fail(ErrorCode::damaged, "salvage_check",
                  "the new store does not contain what was written", output_->store_path());
    }
    if (!snapshot_.durable_end) {
      return {};
    }
    return create_end_note(again.owner.root(),
                           end_of_segments(again.facts.store_id, {}, again.facts.segments));
  }

  Result<void> look_at_markers() {
    for (const Snapshot::Marker& marker : snapshot_.markers) {
      SalvageRange range =
          model::make_range(marker.name, 0, marker.identity.size_bytes, "STORE", Fate::rebuilt);
      if (snapshot_.store_id && snapshot_.store_id == store_id_) {
        report_.add(std::move(range));
        continue;
      }
      range.reason = snapshot_.store_id ? "store_id" : "corrupt_store";
      VARVE_ASSIGN(const auto file, snapshot_.root->open_file(marker.name, io::OpenMode::read));
      VARVE_TRY(model::save_range(output_, report_, model::reader_of(*file), "STORE", range));
    }
    return {};
  }

  // Files whose names may hold history, though none that counts.
  Result<void> look_at_strangers() {
    for (const Refusal& problem : snapshot_.listing.problems) {
      const bool inner = problem.file.starts_with("segments/");
      const std::string name = inner ? problem.file.substr(9) : problem.file;
      const auto& entries = inner ? snapshot_.listing.segments : snapshot_.listing.root;
      const auto found = std::ranges::find(entries, name, &io::DirectoryEntry::name);
      const bool known =
          inner ? segment_id_of(name).has_value() : name == k_store_name || name == k_lock_name;
      if (found == entries.end() || found->identity.type != io::FileType::regular || known) {
        continue;
      }
      const io::Directory& directory = inner ? *snapshot_.segments_directory : *snapshot_.root;
      VARVE_ASSIGN(const auto file, directory.open_file(name, io::OpenMode::read));
      VARVE_TRY(model::save_range(output_, report_, model::reader_of(*file),
                                  "file-" + std::to_string(++strangers_),
                                  model::make_range(problem.file, 0, found->identity.size_bytes,
                                                    "file", Fate::lost, problem.word)));
    }
    return {};
  }

  Result<void> take_segment(const Segment& segment) {
    VARVE_ASSIGN(const auto file,
                 snapshot_.segments_directory->open_file(segment.name, io::OpenMode::read));
    const bool foreign = is_foreign(segment, store_id_);
    std::uint64_t at = 0;
    if (segment.header) {
      at = k_header_bytes;
      report_.add(object(segment, "header", 0, k_header_bytes));
    }
    for (const LogRun& run : segment.runs) {
      VARVE_TRY(lose_gap(*file, segment, at, run.begin, run.first_sequence));
      VARVE_TRY(take_run(*file, segment, run, foreign));
      at = run.end;
    }
    const std::uint64_t end = segment.bytes();
    if (segment.footer && end - at == k_footer_bytes) {
      report_.add(object(segment, "footer", at, k_footer_bytes));
      at = end;
    }
    return lose_gap(*file, segment, at, end, std::nullopt);
  }

  SalvageRange object(const Segment& segment, const char* unit, std::uint64_t offset,
                      std::uint64_t length) const {
    return model::make_range(snapshot_.segments_prefix + segment.name, offset, length, unit,
                             Fate::rebuilt);
  }

  Result<void> lose_gap(const io::File& file, const Segment& segment, std::uint64_t begin,
                        std::uint64_t end, std::optional<std::uint64_t> next_sequence) {
    if (begin >= end) {
      return {};
    }
    SalvageRange range = object(segment, "bytes", begin, end - begin);
    range.first_seq = last_sequence_;
    range.last_seq = next_sequence;
    range.fate = Fate::lost;
    range.reason = reasons_.in(segment.id, begin, end);
    return model::save_sparse_range(output_, report_, file, model::reader_of(file),
                                    "segment-" + std::to_string(segment.id), range);
  }

  Result<void> take_run(const io::File& file, const Segment& segment, const LogRun& run,
                        bool foreign) {
    VARVE_TRY(read_run(file, run, bytes_));
    LogCollector aside(filter_, meaning_, segment.id, wanted_, k_u64_max, nullptr);
    Result<void> done;
    for_each_record(bytes_, run.begin,
                    [&](const RecordHeader& header, std::uint64_t offset, ByteSpan payload) {
                      done = take_record(segment, header, offset, payload, foreign, aside);
                      return done.has_value();
                    });
    VARVE_TRY(done);
    last_sequence_ = run.first_sequence + run.count - 1;
    aside.finish();
    if (output_ != nullptr) {
      render_log(aside.batch(), {}, aside_.text());
      VARVE_TRY(aside_.flush(*output_));
      VARVE_TRY(changes_.flush(*output_));
    }
    return {};
  }

  Result<void> take_record(const Segment& segment, const RecordHeader& header, std::uint64_t offset,
                           ByteSpan payload, bool foreign, LogCollector& aside) {
    const std::uint64_t bridged = chooser_.bridged();
    const SalvageChoice choice = chooser_.choose(header, offset, payload, foreign);
    if (!foreign) {
      impact_.see(header, payload, choice.taken, chooser_.bridged() != bridged);
    }
    SalvageRange range = object(segment, "records", offset, header.frame_bytes());
    range.records = 1;
    range.first_seq = range.last_seq = header.sequence;
    range.fate = choice.taken ? Fate::kept : Fate::set_aside;
    range.reason = choice.reason;
    changed_ += choice.changes.empty() ? 0 : 1;
    if (output_ != nullptr && choice.taken && chooser_.taken() > shared_records_) {
      VARVE_TRY(writer_->add(header.type, header.schema, choice.payload));
      if (writer_->waiting_bytes() > k_waiting_bytes) {
        VARVE_TRY(writer_->commit(false));
      }
      if (!choice.changes.empty()) {
        changes_.text() += choice.changes + '\n';
      }
    } else if (output_ != nullptr && !choice.taken) {
      range.saved_as = aside_.name();
      aside.record(header, offset, payload);
    }
    report_.add(std::move(range));
    return {};
  }

  const Snapshot& snapshot_;
  const SalvageRequest& request_;
  const Examination& found_;
  const Reasons& reasons_;
  const LogWriterOptions& options_;
  bool renumber_;
  SalvageChooser chooser_;
  SalvageImpact impact_;
  std::optional<Id> store_id_;
  SalvageReport report_;

  model::SalvageOutput* output_ = nullptr;
  std::optional<LogWriter> writer_;
  model::LineFile aside_{"records.jsonl"};
  model::LineFile changes_{"renumbered.jsonl"};
  std::uint64_t shared_records_ = 0;  // in the segments that were taken over whole
  std::uint64_t changed_ = 0;
  std::uint64_t strangers_ = 0;
  std::optional<std::uint64_t> last_sequence_;  // of the whole record before
  Bytes bytes_;
  LogFilter filter_;
  RecordMeaning meaning_;
  std::vector<bool> wanted_;
};

Result<LogWriterOptions> options_of(const SalvageRequest& request) {
  WriteRequest writing{request.environment, request.threads, request.max_memory_bytes, false,
                       request.options};
  writing.options.try_emplace("rotation-target", std::to_string(k_max_sealed_bytes));
  VARVE_ASSIGN(LogWriterOptions out, requested_options(writing));
  out.budgets = unlimited(out.budgets);
  out.durability = Durability::write;  // one sync of all of it, before it gets its name
  out.notes_end = false;               // end_store() does
  return out;
}

model::Treatment v1_treatment(const Snapshot& snapshot, const model::TreeEntry& entry) {
  const bool own_file = entry.parent == k_segments_name ? segment_id_of(entry.name).has_value()
                                                        : entry.path == k_lock_name;
  const bool is_own = entry.is_directory() ? entry.path == k_segments_name : own_file;
  const bool of_v2 = entry.path == k_store_v2_name || entry.path == k_current_name ||
                     entry.path == k_adoption_name;
  return salvage_treatment(snapshot, entry, is_own, of_v2);
}

}  // namespace

Result<SalvageReport> salvage_store(io::FileSystem& files, const std::string& path,
                                    const SalvageRequest& request, FindingSink& findings) {
  io::read_meter().expect_passes(request.target.empty() ? 1
                                                        : 4);  // a replay; the copy and its check
  VARVE_ASSIGN(const LogWriterOptions options, options_of(request));
  VARVE_ASSIGN(const Snapshot snapshot,
               take_pinned_snapshot(files, path, options.budgets.directory_entries));
  VARVE_ASSIGN(const bool has_damaged_side_file, report_side_files(snapshot, findings));
  const Verdict side_files = has_damaged_side_file ? Verdict::damaged : Verdict::clean;
  if (snapshot.version != 1) {
    return salvage_epoch(files, snapshot, request, options, side_files, findings);
  }
  if (request.options.contains(k_jobs_from_option)) {
    return fail(ErrorCode::invalid_argument, "usage",
                "only a Store v2 can take the jobs of a backup; `varve convert` makes one", path);
  }
  Reasons reasons;
  std::uint64_t faults = has_damaged_side_file ? 1 : 0;
  ExamineRequest examine_with{.threads = request.threads, .budgets = options.budgets};
  examine_with.refused = [&](const Refusal& refusal) {
    reasons.add(refusal);
    faults += refusal.is_newer ? 0 : 1;
    findings.add(salvage_finding(snapshot, refusal));
  };
  tell_surroundings(snapshot, true, findings);
  VARVE_ASSIGN(const Examination found, examine(snapshot, examine_with));
  tell_surroundings(snapshot, false, findings);
  if (found.newer) {
    return salvage_newer_store(files, snapshot, found, faults, request, findings);
  }
  const auto rule = [&](const model::TreeEntry& entry) { return v1_treatment(snapshot, entry); };
  VARVE_ASSIGN(const auto others, model::OtherFiles::find(*snapshot.root, rule));
  // The root of a store takes no other directory.
  return model::salvage_with(
      files, request, model::LostAndFound::beside, others, findings,
      [&](model::SalvageOutput* output, FindingSink&) {
        return Salvage(snapshot, found, reasons, request, options).run(files, output, side_files);
      });
}

}  // namespace varve::tay
