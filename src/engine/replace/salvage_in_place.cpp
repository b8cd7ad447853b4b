// SPDX-License-Identifier: MIT OR Apache-2.0
#include "engine/replace/salvage_in_place.hpp"

#include <algorithm>
#include <memory>
#include <set>
#include <tuple>
#include <utility>
#include <vector>

#include "base/bytes.hpp"
#include "engine/backup/copy_catalogue.hpp"
#include "engine/files/inner_swap.hpp"
#include "engine/files/staging_directory.hpp"
#include "engine/fill/fill.hpp"
#include "engine/function_sink.hpp"
#include "engine/other_reading.hpp"
#include "engine/replace/event_journal.hpp"
#include "engine/replace/replace_whole.hpp"
#include "engine/replace/saved_access.hpp"
#include "engine/replace/store_guard.hpp"
#include "engine/salvage_context.hpp"
#include "engine/salvage_output.hpp"
#include "io/access.hpp"
#include "io/disk_reserve.hpp"
#include "io/join.hpp"
#include "io/small_file.hpp"
#include "model/consequences.hpp"
#include "model/descriptor.hpp"
#include "model/newer_data.hpp"

namespace varve::model {

namespace {

// The receipt, the notes and the directories of a replacement take a few blocks each.
constexpr std::uint64_t k_bookkeeping_bytes = 64 << 10;

std::unexpected<Error> cannot_replace(const std::string& path, const std::string& why) {
  return fail(ErrorCode::invalid_argument, "replace", "cannot replace the store: " + why, path);
}

bool is_clean_and_complete(const SalvageReport& report) {
  return report.verdict == Verdict::clean && report.missing_bytes() == 0;
}

bool needs_no_salvage(const SalvageReport& report) {
  // A queue that ends as after a crash is clean, but may still get holds.
  return is_clean_and_complete(report) &&
         std::ranges::count(report.consequences, Harm::delayed, &Consequence::harm) == 0;
}

// The request without the options that select another state than a writer would open.
SalvageRequest as_opened(const Format& format, SalvageRequest request) {
  for (const OtherReading& other : format.descriptor().other_readings) {
    if (other.value.empty()) {
      request.options.erase(std::string(other.option));
    }
  }
  return request;
}

// Steps 3 to 5.
class InPlaceSalvage {
 public:
  InPlaceSalvage(const Format& format, io::FileSystem& files, std::string path,
                 const SalvageTrial& trial)
      : format_(format),
        files_(files),
        path_(std::move(path)),
        request_(trial.request),
        source_(trial.source),
        faults_(trial.faults),
        report_(trial.report),
        used_copies_(source_->outcome().used_copies) {
    if (!trial.facts.taken_from.empty()) {
      used_copies_.push_back(trial.facts.taken_from);
    }
    request_.max_loss = {};  // the dry run has checked it
  }

  Result<SalvagedInPlace> run(StoreGuard& guard, const DescribeEvent& describe) {
    VARVE_ASSIGN(const io::FileIdentity store, files_.identity_of(path_));
    VARVE_ASSIGN(const auto volume, files_.open_directory(store.type == io::FileType::directory
                                                              ? path_
                                                              : io::split_path(path_).parent));
    find_intact_files();
    VARVE_ASSIGN(StoreHistory history, read_history(format_.descriptor().entries, files_,
                                                    absolute_origin(files_, path_)));
    StoreEvent& event = history.events.emplace_back(StoreEvent{.earlier_birth = history.birth});
    Replacement replacement{.target = path_,
                            .old = OldTarget::keep,
                            .verb = "salvage",
                            .format = &format_.descriptor(),
                            .journal = &history.events,
                            .guard = &guard};
    replacement.build = [this](const std::string& staged) { return build(staged); };
    replacement.verify = [this](const std::string& staged) { return verify(staged); };
    replacement.confirm = [&](const std::string& staged, const std::string& kept) -> Result<void> {
      VARVE_TRY(rewrite_receipt(staged, kept));
      VARVE_TRY(guard.share_access(staged, log_files()));
      for (const std::string& copy : used_copies_) {
        VARVE_TRY(limit_to_saved_access(format_, files_, copy, path_, staged));
      }
      VARVE_TRY(give_lost_bytes_to_owner(guard, staged));
      event.loss = is_lossless() ? StoreEvent::Loss::none : StoreEvent::Loss::unknown;
      return describe ? describe(staged, event) : Result<void>();
    };
    auto replaced = replace_whole(
        files_, request_.environment != nullptr ? *request_.environment : io::system_environment(),
        replacement);
    if (!replaced) {
      return std::unexpected(
          io::explain_full_disk(std::move(replaced).error(), *volume,
                                k_bookkeeping_bytes + guard.allocated_bytes() -
                                    std::min(guard.allocated_bytes(), shared_bytes())));
    }
    free_reserve_if_needed(replaced->kept);
    return SalvagedInPlace{std::move(report_), replaced->kept};
  }

 private:
  // Some formats keep them next to the store, where root's repair would leave them to root.
  Result<void> give_lost_bytes_to_owner(const StoreGuard& guard, const std::string& staged) const {
    const io::SplitPath place = io::split_path(staged);
    const std::string suffix(k_lost_and_found_suffix);
    VARVE_ASSIGN(const auto work, files_.open_directory(place.parent));
    const auto of_store = io::access_of(*work, place.name);
    const auto of_bytes = io::access_of(*work, place.name + suffix);
    if (!of_store || !of_bytes || of_store->user == of_bytes->user) {
      return {};
    }
    VARVE_TRY(guard.share_access(staged + suffix, log_files()));
    if (format_.descriptor().entries.empty()) {  // a document has no directory to take after
      VARVE_ASSIGN(const auto folder, work->open_directory(place.name + suffix));
      io::set_access(*folder, {of_store->user, of_store->group, of_bytes->permissions}, path_);
    }
    return {};
  }

  // The original's reserve has no data, and on a full disk the next writer needs its space. If this
  // fails, that writer says how much to free.
  void free_reserve_if_needed(const std::string& kept) const {
    const auto reserve = files_.identity_of(io::join(kept, io::k_reserve_name));
    if (!reserve) {
      return;
    }
    const auto original = files_.open_directory(kept);
    if (original && io::free_bytes(**original).value_or(UINT64_MAX) < reserve->size_bytes) {
      std::ignore = io::release_reserve(**original);
    }
  }

  bool is_lossless() const {
    // A document's or a queue's records may be superseded, or be made good from a backup.
    if (format_.descriptor().repair.counts_records() &&
        report_.lost.records + report_.set_aside.records != 0) {
      return false;
    }
    return loses_no_record(report_) && source_->outcome().unproven_bytes == 0 &&
           source_->outcome().untaken_records == 0;
  }

  // The last file of a log can still change.
  void find_intact_files() {
    const std::vector<std::string> logs = log_files();
    if (logs.empty()) {
      return;
    }
    intact_.insert(logs.begin(), logs.end() - 1);
    std::erase_if(intact_, [this](const std::string& file) { return source_->alters(file); });
    for (const SalvageRange& range : report_.ranges) {
      if (range.fate == Fate::lost || !range.reason.empty() || faults_.files.contains(range.file)) {
        intact_.erase(range.file);
      }
    }
  }

  std::uint64_t shared_bytes() const {
    if (format_.descriptor().owns_directory) {
      return 0;  // it forbids hard links, and few file systems can clone
    }
    std::uint64_t bytes = 0;
    for (const std::string& file : intact_) {
      bytes +=
          files_.identity_of(io::join(path_, file)).value_or(io::FileIdentity()).allocated_bytes;
    }
    return bytes;
  }

  Result<void> build(const std::string& staged) {
    SalvageRequest writing = request_;
    writing.target = staged;
    change_context(writing).defers_receipt = true;  // see rewrite_receipt()
    for (const std::string& file : intact_) {
      allow_sharing(writing, file);
    }
    FindingList reported(0);
    const Verdict verdict = report_.verdict;
    VARVE_ASSIGN(report_, source_->salvage(writing, reported));
    report_.verdict = worse(report_.verdict, verdict);
    return faults_.drops_settings ? remove_damaged_settings(staged) : Result<void>();
  }

  // The original keeps them.
  Result<void> remove_damaged_settings(const std::string& staged) const {
    for (const auto& [file, code] : faults_.damaged_settings) {
      const io::SplitPath place = io::split_path(io::join(staged, file));
      VARVE_ASSIGN(const auto folder, files_.open_directory(place.parent));
      VARVE_TRY(io::remove_if_present(*folder, place.name));
      VARVE_TRY(io::remove_if_present(
          *folder, place.name + ".copy"));  // see tay/queue/files/policy_file.hpp
      VARVE_TRY(folder->sync());
    }
    return {};
  }

  std::vector<std::string> log_files() const {
    std::vector<std::string> out;
    for (const SalvageRange& range : report_.ranges) {
      if (out.empty() || out.back() != range.file) {
        out.push_back(range.file);
      }
    }
    return out;
  }

  Result<void> verify(const std::string& staged) const {
    // A program that opens the store must find the log where it was.
    std::set<std::string> tops;
    for (const SalvageRange& range : report_.ranges) {
      if (range.file.contains('/') && range.fate == Fate::kept) {
        tops.insert(range.file.substr(0, range.file.find('/')));
      }
    }
    for (const std::string& top : tops) {
      // A log's directory that has no fixed name is found through a pointer, and may be renamed.
      const EntryRule* const rule = rule_for(format_.descriptor().entries, top);
      const bool may_move =
          rule != nullptr && rule->scope == EntryRule::store && top != rule->pattern;
      if (!may_move && !files_.identity_of(io::join(staged, top))) {
        return cannot_replace(path_, "the salvaged store has no directory '" + top +
                                         "'; salvage it into a new store with -o");
      }
    }
    for (const EntryRule& rule : format_.descriptor().entries) {
      if (rule.scope == EntryRule::store && files_.identity_of(io::join(staged, rule.pattern)) &&
          !files_.identity_of(io::join(path_, rule.pattern))) {
        return cannot_replace(path_, "it is only a part of a store; name the directory above it");
      }
    }
    if (faults_.has_newer_data) {
      return verify_newer_copy(staged);
    }
    SalvageFaults faults(format_);
    std::string fault;
    FindingTap tap(nullptr, [&](const Finding& finding) {
      faults.add(finding);
      if (fault.empty() && (finding.severity == Severity::error || !finding.kind.empty())) {
        fault = " (" + finding.message + ')';
      }
    });
    auto read_back = format_.salvage(files_, staged, as_opened(format_, request_), tap);
    if (!read_back && !is_inconclusive(read_back.error())) {
      read_back.error().path = path_;
      read_back.error().message.insert(0,
                                       "nothing was replaced, because the copy would not open: ");
    }
    VARVE_ASSIGN(const SalvageReport copy, std::move(read_back));
    const bool none_is_new = std::ranges::all_of(faults.beyond_salvage, [&](const auto& one) {
      return faults_.beyond_salvage.contains(one.first);
    });
    if (!is_clean_and_complete(copy) && !(faults.explain(copy) && none_is_new)) {
      return fail(ErrorCode::damaged, "replace",
                  "the salvaged store would not be clean either, so nothing was replaced" + fault,
                  path_);
    }
    return {};
  }

  // A salvage may refuse such a copy, so it is verified instead.
  Result<void> verify_newer_copy(const std::string& staged) const {
    bool has_newer_data = false;
    bool has_other_error = false;
    FindingTap findings(nullptr, [&](const Finding& finding) {
      if (finding.severity == Severity::error) {
        (finding.is_newer ? has_newer_data : has_other_error) = true;
      }
    });
    VARVE_ASSIGN(const auto view,
                 format_.open(files_, staged,
                              {request_.threads, request_.max_memory_bytes, request_.options}));
    VARVE_TRY(view->verify({}, findings));
    return has_newer_data && !has_other_error ? Result<void>() : refuse_newer_data(path_);
  }

  // For the names that everything has after the swap.
  Result<void> rewrite_receipt(const std::string& staged, const std::string& kept) {
    const std::string receipt = io::join(report_.lost_and_found, "salvage.json");
    report_.lost_and_found = report_.lost_and_found.starts_with(staged + '/') &&
                                     !is_inner_original(io::split_path(kept).name)
                                 ? io::join(path_, k_lost_and_found_name)
                                 : kept + std::string(k_lost_and_found_suffix);
    report_.target = path_;
    report_.detail.set("original", kept);
    std::string text;
    to_json(report_).write_pretty(text);
    text += '\n';
    VARVE_ASSIGN(const auto file, files_.open_file(receipt, io::OpenMode::read_write));
    VARVE_TRY(file->write_at(base::as_bytes(text), 0));
    VARVE_TRY(file->truncate(text.size()));
    return file->sync();
  }

  const Format& format_;
  io::FileSystem& files_;
  std::string path_;
  SalvageRequest request_;  // without a target
  std::shared_ptr<SalvageSource> source_;
  const SalvageFaults& faults_;
  SalvageReport report_;
  std::vector<std::string> used_copies_;
  std::set<std::string> intact_;
};

}  // namespace

Result<HeldStore> HeldStore::take(const Format& format, io::FileSystem& files,
                                  const std::string& path, const WriteRequest& request) {
  std::string store = io::resolve_last_component(files, path);
  const std::string name = io::split_path(store).name;
  if (name.empty() || name == "." || name == "..") {
    return cannot_replace(store, "give a path that ends in the store's own name");
  }
  VARVE_TRY(refuse_part_of_store(format, files, store));
  if (!request.dry_run) {
    StagingDirectory::clear_abandoned(files, store);
    VARVE_TRY(finish_inner_swap(files, store));
  }
  VARVE_TRY(files.identity_of(store));
  VARVE_ASSIGN(StoreGuard guard, StoreGuard::take(format, files, store, request));
  if (!request.dry_run) {
    settle_journal(files, store);  // of a repair that was killed
  }
  return HeldStore(format, files, std::move(store), std::move(guard));
}

Result<void> HeldStore::check(const SalvageTrial& trial) const {
  const SalvageFaults& faults = trial.faults;
  if (faults.has_newer_data && !drops_only_unfinished_write(trial.report)) {
    return refuse_newer_data(path_);
  }
  if (trial.source->is_copied_exactly()) {
    return {};
  }
  if (trial.report.verdict == Verdict::unknown && !faults.of_key) {
    return fail(ErrorCode::unsupported, "replace",
                "the store holds data that this build does not understand, so it is not "
                "replaced; salvage it into a new store with -o",
                path_);
  }
  if (faults.explain(trial.report) && !faults.of_key) {
    return fail(ErrorCode::damaged, "replace",
                "nothing was replaced, because a copy would have the same fault: " +
                    faults.beyond_salvage.begin()->second,
                path_);
  }
  if (faults.explain(trial.report)) {
    const OutsideKey& key = format_->descriptor().outside_key;
    return cannot_replace(path_, "its records are intact, and only " + std::string(key.file) +
                                     " is missing or wrong; restore that file, or pass --" +
                                     std::string(key.option));
  }
  for (const OtherReading& reading : format_->descriptor().other_readings) {
    VARVE_TRY(refuse_if_better(trial, reading));
  }
  return {};
}

Result<void> HeldStore::refuse_if_better(const SalvageTrial& trial,
                                         const OtherReading& reading) const {
  const std::string option(reading.option);
  const ReadingJudge& given = trial.faults.reading;
  SalvageRequest other = trial.request;
  other.max_loss = {};
  SalvageRequest current = as_opened(*format_, other);
  const bool chosen = other.options.erase(option) != 0;
  if (!reading.value.empty()) {
    other.options[option] = reading.value;
  }
  if (other.options == trial.request.options || (reading.value.empty() && !chosen)) {
    return {};
  }
  ReadingJudge judge;
  const auto report = trial.source->salvage(other, judge);
  if (!report) {
    return is_inconclusive(report.error()) ? std::unexpected(report.error()) : Result<void>();
  }
  // Both states of a store are in one dialect, so the current one can refute it too.
  if (!reading.value.empty() && current.options != trial.request.options) {
    current.options[option] = reading.value;
    std::ignore = trial.source->salvage(current, judge);
  }
  if (judge.refuted(reading)) {
    return {};
  }
  const std::string how =
      reading.value.empty() ? "without --" + option : "with " + option_text(reading);
  if (needs_no_salvage(*report) && !needs_no_salvage(trial.report)) {
    return cannot_replace(path_, "it is clean " + how +
                                     "; read it that way, or salvage it into "
                                     "a new store with -o");
  }
  if (given.refuted(reading)) {
    return cannot_replace(path_, "it parses only " + how + "; pass that option");
  }
  if (given.ambiguous(reading)) {
    return cannot_replace(path_, "it has other contents " + how + "; choose with --" + option);
  }
  // A wrong reading loses less if it merely overlooks what refers to the damage.
  if (!chosen && report->missing_bytes() < trial.report.missing_bytes() &&
      report->kept.bytes > trial.report.kept.bytes) {
    return cannot_replace(path_, "less is lost " + how + "; choose with --" + option);
  }
  return {};
}

Result<SalvagedInPlace> HeldStore::replace(const SalvageTrial& trial,
                                           const DescribeEvent& describe) {
  return InPlaceSalvage(*format_, *files_, path_, trial).run(guard_, describe);
}

Result<SalvageReport> salvage_in_place(const Format& format, io::FileSystem& files,
                                       const std::string& path, const SalvageRequest& request,
                                       FindingSink& findings, const ApproveSalvage& approve) {
  VARVE_ASSIGN(HeldStore store,
               HeldStore::take(format, files, path,
                               {request.environment, request.threads, request.max_memory_bytes,
                                false, request.options}));
  SalvageRequest dry_run = request;
  dry_run.target.clear();
  remember_intact_files(dry_run);
  VARVE_ASSIGN(auto source, SalvageSource::open(format, files, store.path(), dry_run));
  VARVE_ASSIGN(SalvageTrial trial, try_salvage(format, std::move(source), dry_run, &findings));
  if (const SalvageRequest opened = as_opened(format, dry_run);
      needs_no_salvage(trial.report) && opened.options != dry_run.options) {
    // An intact older state was chosen, which says nothing about the current one.
    FindingList ignored(0);
    const auto current = trial.source->salvage(opened, ignored);
    if (current && current->verdict == Verdict::damaged) {
      trial.report.verdict = Verdict::damaged;
    }
  }
  if (needs_no_salvage(trial.report)) {
    return std::move(trial.report);
  }
  VARVE_TRY(store.check(trial));
  if (approve) {
    VARVE_TRY(approve(trial));
  }
  VARVE_ASSIGN(SalvagedInPlace done, store.replace(trial));
  return std::move(done.report);
}

}  // namespace varve::model
