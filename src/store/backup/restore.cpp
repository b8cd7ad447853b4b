// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/backup/restore.hpp"

#include <algorithm>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "engine/backup/backup_name.hpp"
#include "engine/backup/catalogue_check.hpp"
#include "engine/backup/copy_catalogue.hpp"
#include "engine/backup/intent.hpp"
#include "engine/fill/fill.hpp"
#include "engine/function_sink.hpp"
#include "engine/other_reading.hpp"
#include "engine/replace/replace_whole.hpp"
#include "engine/replace/salvage_trial.hpp"
#include "engine/replace/saved_access.hpp"
#include "engine/replace/store_guard.hpp"
#include "engine/replace/store_history.hpp"
#include "engine/tree_copy.hpp"
#include "io/disk_reserve.hpp"
#include "io/join.hpp"
#include "model/consequences.hpp"
#include "model/descriptor.hpp"
#include "model/effect.hpp"
#include "model/job_queue_format.hpp"
#include "model/newer_data.hpp"
#include "store/backup/backup_directory.hpp"
#include "store/backup/backup_pins.hpp"
#include "store/backup/backup_series.hpp"
#include "store/backup/backup_verdict.hpp"
#include "store/backup/restore_places.hpp"
#include "store/backup/restored_access.hpp"
#include "store/backup/store_backups.hpp"
#include "varve/salvage.hpp"

namespace varve::store {

namespace {

enum class Health : std::uint8_t { sound, not_understood, damaged };

// A torn tail, a reader's limit and newer data do not count, nor does a key, which may be kept
// elsewhere.
Health health_shown_by(const Finding& finding, std::string_view key_file) {
  if (finding.severity != Severity::error || finding.verdict == Verdict::torn || finding.is_newer ||
      finding.code.ends_with("limit") || (!key_file.empty() && finding.file.ends_with(key_file))) {
    return Health::sound;
  }
  return finding.verdict == Verdict::unknown ? Health::not_understood : Health::damaged;
}

class Restorer {
 public:
  Restorer(std::span<const Format* const> formats, io::FileSystem& files,
           const RestoreRequest& request, RestoreSource source)
      : formats_(formats), files_(files), request_(request), source_(std::move(source)) {
    request_.target = io::resolve_link(files, request.target);
  }

  Result<Restored> run() {
    VARVE_TRY(hold_target());
    // A dry run has no copy to read back, so it hashes the backup.
    VARVE_TRY(compare_with_catalogue(source_.store, !request_.write.dry_run || is_salvaged()));
    VARVE_TRY(survey(source_.store));
    VARVE_TRY(check_records());
    VARVE_TRY(check_for_newer_jobs());
    find_consequences();
    std::vector<model::StoreEvent> journal = new_journal();
    model::Replacement replacement{
        .target = request_.target,
        .old = guard_ != nullptr ? model::OldTarget::keep : model::OldTarget::refuse,
        .verb = "restore",
        .dry_run = request_.write.dry_run,
        .format = &source_.format->descriptor(),
        .journal = journal.empty() ? nullptr : &journal,
        .guard = guard_};
    replacement.build = [this](const std::string& staged) {
      return is_salvaged() ? salvage_to(staged) : copy_to(staged);
    };
    replacement.verify = [this](const std::string& staged) -> Result<void> {
      if (is_salvaged()) {
        return check_salvaged(staged);
      }
      VARVE_TRY(compare_with_catalogue(staged, false));
      return add_holes(staged);
    };
    replacement.confirm = [&](const std::string& staged, const std::string&) -> Result<void> {
      VARVE_TRY(guard_ == nullptr ? prepare_new_store(staged) : prepare_replacement(staged));
      return request_.describe ? request_.describe(staged, journal.back()) : Result<void>();
    };
    io::Environment* const environment = request_.write.environment;
    auto replaced = model::replace_whole(
        files_, environment != nullptr ? *environment : io::system_environment(), replacement);
    if (!replaced) {
      const auto volume = files_.open_directory(request_.target);
      return std::unexpected(
          io::explain_full_disk(std::move(replaced).error(), volume ? **volume : *parent_, bytes_));
    }
    if (!request_.write.dry_run && source_.format->descriptor().make_reserve != nullptr) {
      source_.format->descriptor().make_reserve(files_, request_.target);
    }
    return Restored{source_.format, report(replaced->kept), consequences_, replaced->kept, doubt_};
  }

 private:
  bool is_salvaged() const { return request_.salvage != nullptr; }

  // Empty for a copy at a new place, which has no backups that a journal could be needed for.
  std::vector<model::StoreEvent> new_journal() const {
    using Event = model::StoreEvent;
    const bool is_own = source_.catalogue.origin == model::absolute_origin(files_, request_.target);
    if (!is_own && guard_ == nullptr && !request_.describe) {
      return {};
    }
    model::StoreHistory base = source_.catalogue.history;
    const bool is_exact = !is_salvaged() || request_.salvage->source->outcome().is_complete;
    base.events.push_back({.kind = Event::Kind::rollback,
                           .loss = is_exact ? Event::Loss::after_base : Event::Loss::unknown,
                           .earlier_birth = base.birth,
                           .base = base.backup,
                           // Only its history shows how the older backups lead to it.
                           .base_us = is_own && base.birth != 0 ? base.backup_us : 0});
    return std::move(base.events);
  }

  Result<void> prepare_new_store(const std::string& staged) {
    VARVE_ASSIGN(const auto owner,
                 restore_access(files_, source_.catalogue, survey_, staged, request_.target));
    if (owner == 0U) {
      warning_ =
          "the backup records no owner, so the store is root's; give it to its service with "
          "chown -R";
    } else if (owner) {
      warning_ = "the store's owner was user " + std::to_string(*owner) +
                 ", but this copy is yours; restore as root to keep the owner";
    }
    return write_side_files(staged);
  }

  Result<void> prepare_replacement(const std::string& staged) const {
    VARVE_TRY(write_side_files(staged));
    renew_reserve(staged);
    VARVE_TRY(guard_->share_access(staged, {}));
    return model::limit_to_saved_access(*source_.format, files_, source_.store, request_.target,
                                        staged);
  }

  // No backup has the reserve. Only the old store shows whether a queue is one that keeps it.
  void renew_reserve(const std::string& staged) const {
    constexpr std::uint64_t k_most_bytes = 256 << 10;  // the next writer grows it
    const auto old = files_.identity_of(io::join(request_.target, io::k_reserve_name));
    const auto home = files_.open_directory(staged);
    if (old && old->size_bytes != 0 && home) {
      std::ignore = io::hold_reserve(**home, std::min(old->size_bytes, k_most_bytes));
    }
  }

  // What the restored store needs besides the backup's files.
  Result<void> write_side_files(const std::string& staged) const {
    if (const auto* const queue = source_.format->descriptor().job_queue;
        queue != nullptr && !has_newer_jobs_) {
      VARVE_TRY(queue->carry_over(files_, staged, request_.target, request_.write));
    }
    if (const auto note = source_.format->descriptor().note_durable_end) {
      VARVE_TRY(note(files_, staged));
    }
    const model::IntentRules* const rules = source_.format->descriptor().intent;
    if (intent_.empty() || rules->keep == nullptr) {
      return {};
    }
    VARVE_ASSIGN(const auto root, files_.open_directory(staged));
    return rules->keep(*root, intent_);
  }

  std::string doubt_about_backup() const {
    // Records cannot show this, since a compaction may have replaced all of them.
    if (const std::string saved = store_id_of(*source_.format, files_, source_.store);
        !saved.empty()) {
      if (const std::string old = store_id_of(*source_.format, files_, request_.target);
          !old.empty() && old != saved) {
        return "the backup is of another store: its id is " + saved + ", not " + old;
      }
    }
    const OpenOptions options{request_.write.threads, request_.write.max_memory_bytes, {}};
    const auto backup = backup_at(*source_.format, files_, request_.target, source_.store);
    // A data directory's backup is of the path of each of its tenants, but only one is restored.
    if (const std::string& from = source_.catalogue.origin;
        backup && backup->is_of_this_path && !from.empty() &&
        from != model::absolute_origin(files_, request_.target)) {
      return "the backup may be of another store: it was made from " + from;
    }
    // After an earlier restore, the newest backup may be one whose records were given up.
    if (backup && kinship_of(*source_.format, files_, request_.target, *backup, options) ==
                      model::Kinship::parted) {
      return "the backup is of another history: the store has other records in their place, as "
             "after a restore or a salvage";
    }
    return {};
  }

  // Keeps writers out of a store that is to be replaced.
  Result<void> hold_target() {
    VARVE_ASSIGN(parent_, files_.open_directory(io::split_path(request_.target).parent));
    VARVE_ASSIGN(const bool is_occupied,
                 check_restore_target(formats_, files_, source_, *parent_, request_));
    if (!is_occupied) {
      return {};
    }
    guard_ = request_.guard;
    if (guard_ == nullptr) {
      VARVE_ASSIGN(auto guard, model::StoreGuard::take(*source_.format, files_, request_.target,
                                                       request_.write));
      guard_ = &own_guard_.emplace(std::move(guard));
    }
    doubt_ = doubt_about_backup();
    return {};
  }

  Result<void> compare_with_catalogue(const std::string& store, bool quick) const {
    VARVE_ASSIGN(const auto findings,
                 model::check_catalogue(files_, store, source_.catalogue, quick, nullptr));
    if (findings.empty()) {
      return {};
    }
    const Finding& first = findings.front();
    return fail(ErrorCode::damaged, first.code,
                model::catalogue_fault(first) +
                    ", so nothing was restored; `varve verify` shows whether the backup is damaged "
                    "or was written to, and in the latter case `varve backup` copies it again; "
                    "`varve salvage BACKUP -o STORE` saves the intact records of a damaged one",
                first.file.empty() ? source_.store : io::join(source_.store, first.file));
  }

  // Everything in the backup's store is copied: the catalogue lists no directories.
  Result<void> survey(const std::string& store) {
    survey_ = {};
    bytes_ = 0;
    VARVE_ASSIGN(const io::FileIdentity identity, files_.identity_of(store));
    if (identity.type != io::FileType::directory) {
      survey_.items.push_back(
          {{"", "", source_.catalogue.store, identity}, model::Treatment::member});
    } else {
      VARVE_ASSIGN(root_, files_.open_directory(store));
      const auto all = [](const model::TreeEntry&) {
        return model::Treatment{model::Treatment::member};
      };
      VARVE_ASSIGN(survey_, model::survey_tree(*root_, all, model::Unreadable::fail));
    }
    for (const model::TreeSurvey::Item& item : survey_.items) {
      bytes_ += item.entry.identity.allocated_bytes;
    }
    return {};
  }

  bool is_listed(const std::string& path) const { return listed_.contains(path); }

  Result<Health> health_of(const std::string& path, const OpenOptions& open = {}) const {
    Health health = Health::sound;
    model::FindingTap findings(nullptr, [&](const Finding& finding) {
      health =
          std::max(health, health_shown_by(finding, source_.format->descriptor().outside_key.file));
    });
    model::ReadingJudge given(&findings);
    const auto report = model::judge_reading(*source_.format, files_, path, open, {}, given);
    if (!report && model::is_inconclusive(report.error())) {
      return std::unexpected(report.error());
    }
    if (open.options.empty()) {
      VARVE_ASSIGN(const model::OtherReading* const reading,
                   model::required_reading(*source_.format, files_, path, {}, given));
      if (reading != nullptr) {
        OpenOptions other;
        other.options.emplace(reading->option, reading->value);
        return health_of(path, other);
      }
    }
    return report || report.error().code == ErrorCode::limit ? health : Health::damaged;
  }

  // The catalogue shows only that the backup is what was copied: a writer may have added a segment,
  // and the store may have been damaged before.
  Result<void> check_records() {
    for (const model::ListedFile& file : source_.catalogue.files) {
      listed_.insert(file.path);
    }
    for (const model::TreeSurvey::Item& item : survey_.items) {
      const std::string& path = item.entry.path;
      if (item.entry.is_file() && !is_listed(path) &&
          model::kind_of(source_.format->descriptor().entries, path) == model::EntryKind::log) {
        return fail(ErrorCode::damaged, "catalogue-mismatch",
                    "backup.json does not list this part of the log, so nothing was restored; "
                    "`varve backup` copies a backup that was written to again",
                    io::join(source_.store, path));
      }
    }
    if (guard_ == nullptr) {
      return {};
    }
    VARVE_ASSIGN(const Health backup, health_of(source_.store));
    if (backup == Health::sound) {
      return {};
    }
    VARVE_ASSIGN(const Health old, health_of(request_.target));
    if (old < backup) {
      return fail(ErrorCode::damaged, "replace",
                  "this backup is damaged or unreadable and the store is not, so nothing was "
                  "replaced; restore it to a new path, where `varve verify` lists the faults",
                  source_.directory);
    }
    return {};
  }

  // This build cannot list the jobs of such a queue, and so cannot hold them.
  Result<void> check_for_newer_jobs() {
    if (source_.format->descriptor().job_queue == nullptr || is_salvaged()) {
      return {};
    }
    const WriteRequest& write = request_.write;
    VARVE_ASSIGN(has_newer_jobs_, find_newer_data(*source_.format, files_, source_.store,
                                                  {write.threads, write.max_memory_bytes, {}}));
    return {};
  }

  // The format has counted only the jobs that it can read, if any.
  void state_unheld_jobs() {
    std::erase_if(consequences_, [](const Consequence& one) {
      return model::is_effect(one, "jobs_run_again") || model::is_effect(one, "jobs_may_run_again");
    });
    consequences_.push_back(model::consequence_of(
        "jobs_may_run_again", model::Bound::at_least, 0,
        "the backup has data of a later release, so its jobs cannot be held, and any that has run "
        "since will run again"));
  }

  bool has_index(const std::string& store) const {
    const model::FormatDescriptor& format = source_.format->descriptor();
    const auto root = files_.open_directory(store);
    if (!root || format.index_folder.empty()) {
      return false;
    }
    const auto entries = model::list_store_entries(**root, format.entries);
    return entries && std::ranges::any_of(*entries, [&](const model::StoreEntry& entry) {
             return io::split_path(entry.path).name == format.index_folder;
           });
  }

  void find_consequences() {
    if (!is_salvaged()) {
      consequences_ =
          model::restore_consequences(*source_.format, files_, source_.store,
                                      guard_ != nullptr ? request_.target : "", !has_newer_jobs_);
    }
    if (has_newer_jobs_) {
      state_unheld_jobs();
    }
    if (guard_ != nullptr) {
      intent_ = model::intent_changes(*source_.format, files_, source_.store, request_.target);
      for (const model::IntentChange& change : intent_) {
        if (has_newer_jobs_ || change.kind != model::IntentChange::Kind::policy) {
          consequences_.push_back(model::consequence_of_intent(change));
        }
      }
    }
    if (const auto older = static_cast<std::uint64_t>(std::ranges::count(
            source_.catalogue.files, true, &model::ListedFile::before_compaction))) {
      consequences_.push_back(model::consequence_of(
          "follow_up", model::Bound::exact, older,
          "a compaction is due: deleted records remain in " + model::count_of(older, "segment") +
              " until you run `varve compact`"));
    }
    if (guard_ != nullptr && has_index(request_.target) && !has_index(source_.store)) {
      consequences_.push_back(model::consequence_of(
          "follow_up", model::Bound::exact, 1,
          "the backup has no index, so lookups are slow until you run `varve index`"));
    }
    if (request_.announce && !request_.write.dry_run) {
      request_.announce(consequences_detail());
    }
  }

  Json consequences_detail() const {
    Json detail = Json::object();
    for (const Consequence& one : consequences_) {
      model::add_consequence(detail, one);
    }
    return detail;
  }

  Result<void> copy_to(const std::string& staged) {
    const io::SplitPath to = io::split_path(staged);
    VARVE_ASSIGN(const auto home, files_.open_directory(to.parent));
    model::Omissions omissions;
    model::TreeCopy tree(*home, omissions);
    if (root_) {
      VARVE_TRY(tree.make_directories(to.name));
    }
    for (const model::TreeSurvey::Item& item : survey_.items) {
      const std::string path = root_ ? io::join(to.name, item.entry.path) : to.name;
      if (item.entry.is_directory()) {
        VARVE_TRY(tree.make_directories(path));
        continue;
      }
      auto file = root_ ? model::open_file_below(*root_, item.entry.path, io::OpenMode::read)
                        : files_.open_file(source_.store, io::OpenMode::read);
      VARVE_TRY(tree.copy(std::move(file), model::member_of(item), path));
    }
    return tree.sync();
  }

  Result<void> salvage_to(const std::string& staged) {
    model::SalvageSource& source = *request_.salvage->source;
    SalvageRequest writing = request_.salvage->request;
    writing.target = staged;
    FindingList planned(0);
    VARVE_TRY(source.salvage(writing, planned));
    if (source.is_copied_exactly()) {
      VARVE_TRY(add_holes(staged));
    }
    return survey(staged);  // it may have other files than the backup, and each needs its owner
  }

  Result<void> check_salvaged(const std::string& staged) const {
    const WriteRequest& write = request_.write;
    VARVE_ASSIGN(const Health health,
                 health_of(staged, {write.threads, write.max_memory_bytes, write.options}));
    if (health != Health::sound) {
      return fail(ErrorCode::damaged, "replace",
                  "the salvage of this backup does not verify, so nothing was restored; name an "
                  "older backup",
                  source_.directory);
    }
    return {};
  }

  Result<void> add_holes(const std::string& staged) const {
    for (const model::ListedFile& listed : source_.catalogue.files) {
      if (listed.hole_bytes != 0) {
        VARVE_ASSIGN(const auto root, files_.open_directory(staged));
        VARVE_ASSIGN(const auto file,
                     model::open_file_below(*root, listed.path, io::OpenMode::read_write));
        VARVE_TRY(file->truncate(listed.bytes + listed.hole_bytes));
        VARVE_TRY(file->sync());
      }
    }
    return {};
  }

  WriteReport report(const std::string& kept) const {
    WriteReport out;
    out.dry_run = request_.write.dry_run;
    for (const model::TreeSurvey::Item& item : survey_.items) {
      if (item.entry.is_file()) {
        out.actions.push_back({root_ ? item.entry.path : request_.target,
                               is_listed(item.entry.path) ? "copy" : "copy (not in catalogue)", 0,
                               item.entry.identity.size_bytes});
      }
    }
    out.detail = consequences_detail();
    out.detail.set("target", request_.target);
    if (!kept.empty()) {
      out.detail.set("original", kept);
    }
    std::string warning = warning_;
    if (io::split_path(source_.directory).name.ends_with(model::k_unverified_suffix)) {
      warning += warning.empty() ? "" : "; ";
      warning += "this backup did not pass its verification, so run `varve verify` on the store";
    }
    if (files_.identity_of(io::join(source_.directory, k_newer_name))) {
      warning += warning.empty() ? "" : "; ";
      warning += "this backup has data of a later release, for which ";
      warning += model::k_newer_data_advice;
    }
    if (!warning.empty()) {
      out.detail.set("warning", warning);
    }
    model::Omissions{survey_.left_behind, {}}.add_to(out.detail);
    return out;
  }

  std::span<const Format* const> formats_;
  io::FileSystem& files_;
  RestoreRequest request_;
  const RestoreSource source_;
  std::string warning_;
  std::string doubt_;
  std::vector<Consequence> consequences_;
  std::vector<model::IntentChange> intent_;
  std::unique_ptr<io::Directory> parent_;  // of the target
  std::optional<model::StoreGuard> own_guard_;
  model::StoreGuard* guard_ = nullptr;   // of a store that is replaced
  std::unique_ptr<io::Directory> root_;  // of the surveyed store; null if that is a file
  model::TreeSurvey survey_;
  std::set<std::string> listed_;  // the paths in the catalogue
  std::uint64_t bytes_ = 0;
  bool has_newer_jobs_ = false;  // the backup is of a queue with data of a later release
};

}  // namespace

Result<Restored> restore(std::span<const Format* const> formats, io::FileSystem& files,
                         const RestoreRequest& request) {
  VARVE_ASSIGN(RestoreSource source, find_restore_source(formats, files, request.backup));
  BackupPins pins(files);
  pins.pin(source.directory);  // if it is gone, the restore fails by itself
  return Restorer(formats, files, request, std::move(source)).run();
}

}  // namespace varve::store
