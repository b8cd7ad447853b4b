// SPDX-License-Identifier: MIT OR Apache-2.0
#include "engine/replace/salvage_in_place.hpp"

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <tuple>
#include <utility>
#include <vector>

#include "base/bytes.hpp"
#include "engine/fill/fill.hpp"
#include "engine/other_reading.hpp"
#include "engine/replace/inner_swap.hpp"
#include "engine/replace/replace_whole.hpp"
#include "engine/replace/staging_directory.hpp"
#include "engine/replace/store_guard.hpp"
#include "engine/salvage_output.hpp"
#include "io/access.hpp"
#include "io/disk_reserve.hpp"
#include "io/join.hpp"
#include "model/beyond_salvage.hpp"
#include "model/consequences.hpp"
#include "model/descriptor.hpp"

namespace varve::model {

namespace {

std::unexpected<Error> cannot_replace(const std::string& path, const std::string& why) {
  return fail(ErrorCode::invalid_argument, "replace", "cannot replace the store: " + why, path);
}

bool needs_no_salvage(const SalvageReport& report) {
  // A queue that ends as after a crash is clean, but the operator may have asked to hold its jobs.
  return report.verdict == Verdict::clean && report.missing_bytes() == 0 &&
         std::ranges::count(report.consequences, Harm::delayed, &Consequence::harm) == 0;
}

// Passes findings on, and sorts the errors by what repairs them.
class SortedFaults final : public FindingSink {
 public:
  SortedFaults(FindingSink* next, std::string_view key_file) : next_(next), key_file_(key_file) {}
  void add(Finding finding) override {
    if (finding.severity != Severity::note) {
      files.insert(finding.file);
    }
    if (is_beyond_salvage(finding)) {
      beyond_salvage.try_emplace(finding.code, finding.message);
    } else if (finding.severity == Severity::error) {
      (!key_file_.empty() && finding.file == key_file_ ? of_key : of_others_) = true;
    }
    if (next_ != nullptr) {
      next_->add(std::move(finding));
    }
  }
  // Whether the faults below are all that is wrong.
  bool explain(const SalvageReport& report) const {
    return (of_key || !beyond_salvage.empty()) && !of_others_ && report.missing_bytes() == 0;
  }

  bool of_key = false;                                // which may be kept elsewhere
  std::map<std::string, std::string> beyond_salvage;  // the first message of each code
  std::set<std::string> files;                        // with an error or a warning

 private:
  FindingSink* next_;
  std::string_view key_file_;
  bool of_others_ = false;
};

class InPlaceSalvage {
 public:
  InPlaceSalvage(const Format& format, io::FileSystem& files, const std::string& path,
                 SalvageRequest request)
      : format_(format),
        files_(files),
        path_(io::resolve_last_component(files, path)),
        request_(std::move(request)) {
    request_.target.clear();
  }

  Result<SalvageReport> run(FindingSink& findings, const ApproveSalvage& approve) {
    VARVE_TRY(check_place());
    VARVE_ASSIGN(StoreGuard guard,
                 StoreGuard::take(format_, files_, path_,
                                  {request_.environment, request_.threads,
                                   request_.max_memory_bytes, true, request_.options}));
    VARVE_ASSIGN(source_, SalvageSource::open(format_, files_, path_, request_));
    ReadingJudge given(&findings);
    SortedFaults faults(&given, format_.descriptor().outside_key.file);
    VARVE_ASSIGN(report_, source_->salvage(request_, faults));
    if (needs_no_salvage(report_) && as_opened().options != request_.options) {
      // An intact older state was chosen, which says nothing about the current one.
      FindingList ignored(0);
      const auto current = source_->salvage(as_opened(), ignored);
      if (current && current->verdict == Verdict::damaged) {
        report_.verdict = Verdict::damaged;
      }
    }
    if (needs_no_salvage(report_)) {
      return std::move(report_);
    }
    request_.max_loss = {};  // the dry run has checked it
    VARVE_TRY(source_->is_copied_exactly() ? Result<void>() : check_damage(faults, given));
    if (approve) {
      VARVE_TRY(approve(report_, *source_));
    }
    find_intact_files(faults);
    Replacement replacement{.target = path_,
                            .old = OldTarget::keep,
                            .verb = "salvage",
                            .format = &format_.descriptor()};
    replacement.build = [this](const std::string& staged) { return build(staged); };
    replacement.verify = [&](const std::string& staged) { return verify(staged, faults); };
    replacement.confirm = [&](const std::string& staged, const std::string& kept) -> Result<void> {
      VARVE_TRY(rewrite_receipt(staged, kept));
      VARVE_TRY(guard.share_access(staged, log_files()));
      return guard.confirm_unchanged();
    };
    auto replaced = replace_whole(
        files_, request_.environment != nullptr ? *request_.environment : io::system_environment(),
        replacement);
    if (!replaced) {
      return std::unexpected(io::explain_full_disk(
          std::move(replaced).error(), *volume_,
          guard.allocated_bytes() - std::min(guard.allocated_bytes(), shared_bytes())));
    }
    return std::move(report_);
  }

 private:
  // The request without the options that select another state than a writer would open.
  SalvageRequest as_opened() const {
    SalvageRequest reading = request_;
    for (const OtherReading& other : format_.descriptor().other_readings) {
      if (other.value.empty()) {
        reading.options.erase(std::string(other.option));
      }
    }
    return reading;
  }

  Result<void> check_place() {
    const io::SplitPath split = io::split_path(path_);
    if (split.name.empty() || split.name == "." || split.name == "..") {
      return cannot_replace(path_, "give a path that ends in the store's own name");
    }
    VARVE_TRY(refuse_part_of_store(format_, files_, path_));
    StagingDirectory::clear_abandoned(files_, path_);
    VARVE_TRY(finish_inner_swap(files_, path_));
    VARVE_ASSIGN(const io::FileIdentity store, files_.identity_of(path_));
    VARVE_ASSIGN(volume_, files_.open_directory(
                              store.type == io::FileType::directory ? path_ : split.parent));
    return {};
  }

  // Refuses a store that may only look damaged because of how it was read.
  Result<void> check_damage(const SortedFaults& faults, const ReadingJudge& given) const {
    if (report_.verdict == Verdict::unknown) {
      return fail(ErrorCode::unsupported, "replace",
                  "the store holds data that this build does not understand, so it is not "
                  "replaced; salvage it into a new store with -o",
                  path_);
    }
    if (faults.explain(report_) && !faults.of_key) {
      return fail(ErrorCode::damaged, "replace",
                  "nothing was replaced, because a copy would have the same fault: " +
                      faults.beyond_salvage.begin()->second,
                  path_);
    }
    if (faults.explain(report_)) {
      const OutsideKey& key = format_.descriptor().outside_key;
      return cannot_replace(path_, "its records are intact, and only " + std::string(key.file) +
                                       " is missing or wrong; restore that file, or pass --" +
                                       std::string(key.option));
    }
    for (const OtherReading& reading : format_.descriptor().other_readings) {
      VARVE_TRY(refuse_if_better(reading, given));
    }
    return {};
  }

  Result<void> refuse_if_better(const OtherReading& reading, const ReadingJudge& given) const {
    const std::string option(reading.option);
    SalvageRequest other = request_;
    const bool chosen = other.options.erase(option) != 0;
    if (!reading.value.empty()) {
      other.options[option] = reading.value;
    }
    if (other.options == request_.options || (reading.value.empty() && !chosen)) {
      return {};
    }
    ReadingJudge judge;
    const auto report = source_->salvage(other, judge);
    if (!report) {
      return is_inconclusive(report.error()) ? std::unexpected(report.error()) : Result<void>();
    }
    // Both states of a store are in one dialect, so the current one can refute it too.
    if (SalvageRequest current = as_opened();
        !reading.value.empty() && current.options != request_.options) {
      current.options[option] = reading.value;
      std::ignore = source_->salvage(current, judge);
    }
    if (judge.refuted(reading)) {
      return {};
    }
    const std::string how =
        reading.value.empty() ? "without --" + option : "with " + option_text(reading);
    if (needs_no_salvage(*report)) {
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
    if (!chosen && report->missing_bytes() < report_.missing_bytes() &&
        report->kept.bytes > report_.kept.bytes) {
      return cannot_replace(path_, "less is lost " + how + "; choose with --" + option);
    }
    return {};
  }

  // The last file of a log can still change.
  void find_intact_files(const SortedFaults& faults) {
    const std::vector<std::string> logs = log_files();
    if (logs.empty()) {
      return;
    }
    intact_.insert(logs.begin(), logs.end() - 1);
    std::erase_if(intact_, [this](const std::string& file) { return source_->alters(file); });
    for (const SalvageRange& range : report_.ranges) {
      if (range.fate == Fate::lost || !range.reason.empty() || faults.files.contains(range.file)) {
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
    for (const std::string& file : intact_) {
      allow_sharing(writing, file);
    }
    FindingList reported(0);
    const Verdict verdict = report_.verdict;
    VARVE_ASSIGN(report_, source_->salvage(writing, reported));
    report_.verdict = worse(report_.verdict, verdict);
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

  Result<void> verify(const std::string& staged, const SortedFaults& before) const {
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
    SortedFaults faults(nullptr, format_.descriptor().outside_key.file);
    auto read_back = format_.salvage(files_, staged, as_opened(), faults);
    if (!read_back && !is_inconclusive(read_back.error())) {
      read_back.error().path = path_;
      read_back.error().message.insert(0,
                                       "nothing was replaced, because the copy would not open: ");
    }
    VARVE_ASSIGN(const SalvageReport copy, std::move(read_back));
    const bool none_is_new = std::ranges::all_of(faults.beyond_salvage, [&](const auto& fault) {
      return before.beyond_salvage.contains(fault.first);
    });
    if (!needs_no_salvage(copy) && !(faults.explain(copy) && none_is_new)) {
      return fail(ErrorCode::damaged, "replace",
                  "the salvaged store would not be clean either, so nothing was replaced; `varve "
                  "restore` a backup, or salvage into a new store with -o",
                  path_);
    }
    return {};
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
  SalvageRequest request_;                 // without a target
  std::unique_ptr<io::Directory> volume_;  // on the store's file system
  std::shared_ptr<SalvageSource> source_;
  SalvageReport report_;
  std::set<std::string> intact_;
};

}  // namespace

Result<SalvageReport> salvage_in_place(const Format& format, io::FileSystem& files,
                                       const std::string& path, const SalvageRequest& request,
                                       FindingSink& findings, const ApproveSalvage& approve) {
  return InPlaceSalvage(format, files, path, request).run(findings, approve);
}

}  // namespace varve::model
