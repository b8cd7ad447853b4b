// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/backup/backup_series.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cerrno>
#include <ranges>
#include <set>

#include "base/bytes.hpp"
#include "base/ensure.hpp"
#include "engine/backup/backup_name.hpp"
#include "engine/backup/copy_catalogue.hpp"
#include "engine/backup/intent.hpp"
#include "engine/backup/shared_history.hpp"
#include "engine/files/staging_directory.hpp"
#include "engine/function_sink.hpp"
#include "engine/replace/event_journal.hpp"
#include "io/disk_reserve.hpp"
#include "io/read_meter.hpp"
#include "model/consequences.hpp"
#include "model/cursor.hpp"
#include "model/extra_columns.hpp"
#include "model/lost_records.hpp"
#include "store/backup/backup_directory.hpp"
#include "store/backup/compare_copies.hpp"
#include "store/backup/prune_plan.hpp"
#include "store/backup/spared_parts.hpp"

namespace varve::store {

namespace {

constexpr std::string_view k_hold_text =
    "This backup may be the last copy of records that the store has lost.\n"
    "`varve backup --keep-last` does not remove it while this file exists.\n";

void add_sentence(std::string& text, const std::string& sentence) {
  text += (text.empty() ? "" : "; ") + sentence;
}

class SeriesBackup {
 public:
  SeriesBackup(const Format& format, io::FileSystem& files, const std::string& path,
               const BackupSeries& series, const WriteRequest& request)
      : format_(format),
        files_(files),
        path_(path),
        series_(series),
        request_(request),
        environment_(request.environment != nullptr ? *request.environment
                                                    : io::system_environment()),
        origin_(model::absolute_origin(files, path)),
        stem_(model::copy_name(origin_)) {}

  Result<WriteReport> run() {
    VARVE_ENSURE(series_.keep_last != 0U);
    // A missing parent may be a disk that is not mounted.
    VARVE_TRY(files_.open_directory(io::split_path(series_.directory).parent));
    if (request_.dry_run && !files_.identity_of(series_.directory)) {
      WriteRequest first = request_;
      first.options.erase(model::k_reuse_compacted_option);  // there is nothing to reuse yet
      return format_.backup(files_, path_, series_.directory, first);
    }
    VARVE_ASSIGN(home_, files_.make_directories(series_.directory));
    VARVE_TRY(list());
    if (!earlier_.empty()) {
      history_ = model::read_history(format_.descriptor().entries, files_, earlier_.front().origin);
    }
    const std::string name = fmt::format("{}-{:06}-{}", stem_, last_number_ + 1,
                                         model::time_in_name(environment_.now_us()));
    const std::string unverified = name + std::string(model::k_unverified_suffix);
    VARVE_ASSIGN(WriteReport report, copy(unverified));
    if (!request_.dry_run) {
      VARVE_TRY(verify(unverified));
      VARVE_TRY(home_->rename_no_replace(unverified, *home_, name));
      VARVE_TRY(home_->sync());
    }
    model::remove_member(report.detail, "target");
    report.detail.set("target", place_of(name)).set("verified", !request_.dry_run);
    VARVE_TRY(prune(request_.dry_run ? path_ : place_of(name), report));
    return report;
  }

 private:
  // What the plan needs to know about the backups in `earlier_`, and the first error of each.
  struct Survey {
    std::vector<BackupFacts> facts;
    std::vector<std::string> errors;
  };

  std::string place_of(const std::string& name) const { return io::join(series_.directory, name); }
  OpenOptions open_options() const {
    return {request_.threads, request_.max_memory_bytes, request_.options};
  }
  Result<std::unique_ptr<StoreView>> view_of(const std::string& place) const {
    return open_view(format_, files_, store_path(files_, place), open_options());
  }

  // The path may name the log's directory inside the store that is copied.
  bool names_log() const {
    return model::kind_of(format_.descriptor().entries, io::split_path(origin_).name) ==
           model::EntryKind::log;
  }

  Result<void> list() {
    VARVE_ASSIGN(auto entries, list_series(files_, series_.directory));
    std::erase_if(entries, [&](const SeriesEntry& entry) { return entry.stem != stem_; });
    last_number_ = entries.empty() ? 0 : entries.front().number;
    for (SeriesEntry& entry : entries) {
      if (entry.format != format_.name()) {
        continue;
      }
      if (entry.origin == origin_ ||
          (entry.origin == io::split_path(origin_).parent && names_log())) {
        earlier_.push_back(std::move(entry));
      } else if (!files_.identity_of(entry.origin) ||
                 model::absolute_origin(files_, entry.origin) == origin_) {
        former_origin_ = entry.origin;
      }
    }
    return {};
  }

  Result<WriteReport> copy(const std::string& name) const {
    WriteRequest copying = request_;
    if (!earlier_.empty()) {
      copying.options[model::k_since_option] = place_of(earlier_.front().name);
    }
    io::read_meter().expect_passes(2);  // the copy's records, and its hashes
    auto report = format_.backup(files_, path_, place_of(name), copying);
    if (!report && io::is_out_of_space(report.error()) && series_.keep_last) {
      // The newest verified backup stays, since there is no new one to take its place.
      const std::uint64_t keep = std::max<std::uint64_t>(*series_.keep_last, 2);
      const auto plan = plan_pruning(survey(path_, keep).facts, keep);
      std::vector<std::string> spare;
      for (std::size_t i = 0; i < plan.size(); ++i) {
        if (plan[i] == BackupFate::remove) {
          spare.push_back(place_of(earlier_[i].name));
        }
      }
      report.error().message += "; no backup is removed before a new one verifies";
      if (!spare.empty()) {
        report.error().message += fmt::format(", but you can delete {}", fmt::join(spare, ", "));
      }
    }
    return report;
  }

  Result<void> verify(const std::string& name) const {
    VARVE_ASSIGN(const auto view, view_of(place_of(name)));
    VerifyRequest whole;
    whole.threads = request_.threads;
    FindingList findings;
    VARVE_ASSIGN(const VerifyReport report, view->verify(whole, findings));
    if (is_good_backup(report.verdict, findings)) {
      return {};
    }
    VARVE_TRY(home_->sync());  // or a crash could leave it under its staging name too
    std::string message =
        "the new backup does not verify, so no earlier one was removed; run `varve verify` on it "
        "and on the store";
    if (const auto run =
            std::ranges::find(earlier_, true, &SeriesEntry::verified) - earlier_.begin();
        run > 0) {
      message += fmt::format(
          "; {} unverified backups have piled up, and --keep-last removes none of them until the "
          "store is repaired",
          run + 1);
    }
    return fail(report.verdict == Verdict::unknown ? ErrorCode::unsupported : ErrorCode::damaged,
                "backup-unverified", std::move(message), place_of(name));
  }

  Result<BackupFacts::Use> use_of(const std::string& name) const {
    using enum BackupFacts::Use;
    const auto catalogue = model::read_catalogue(files_, place_of(name));
    if (!catalogue) {
      return fail(ErrorCode::damaged, "catalogue-invalid", "its catalogue cannot be read");
    }
    VARVE_ASSIGN(const auto top, home_->open_directory(name));
    VARVE_ASSIGN(const auto entries, top->list());
    if (std::ranges::any_of(entries, [&](const io::DirectoryEntry& entry) {
          return entry.name != catalogue->store && entry.name != model::k_backup_catalogue_name &&
                 entry.name != "SHA256SUMS" && entry.name != k_hold_name;
        })) {
      return has_other_files;
    }
    const std::string copy = io::join(place_of(name), catalogue->store);
    if (const std::string id = store_id_of(format_, files_, copy);
        !id.empty() && id != store_id_of(format_, files_, path_)) {
      return of_another_store;
    }
    VARVE_ASSIGN(const auto differences,
                 model::check_catalogue(files_, copy, *catalogue, false,
                                        format_.descriptor().explain_backup_differences));
    return std::ranges::count(differences, Severity::note, &Finding::severity) != 0 ? written_to
                                                                                    : unused;
  }

  Result<model::StoreHistory> recorded_history(const std::string& place) const {
    auto catalogue = model::read_catalogue(files_, place);
    if (!catalogue || !catalogue->valid) {
      return fail(ErrorCode::damaged, "catalogue-invalid", "a catalogue cannot be read", place);
    }
    return std::move(catalogue->history);
  }

  bool is_abandoned(const std::string& place) const {
    using Event = model::StoreEvent;
    if (!history_ ||
        std::ranges::count(history_->events, Event::Kind::rollback, &Event::kind) == 0) {
      return false;
    }
    const auto then = recorded_history(place);
    return then && model::changes_between(*then, *history_).is_abandoned;
  }

  // Whether damage to a backup hides the numbers of records, which a comparison then counts
  // wrongly.
  bool hides_numbers(const std::string& name) const {
    const auto view = view_of(place_of(name));
    if (!view) {
      return false;
    }
    const model::CursorMaker maker(format_, (*view)->schema(Face::log));
    if (maker.has_sequence() || maker.counts_rows()) {
      return false;
    }
    ScanRequest request;
    request.threads = request_.threads;
    request.max_memory_bytes = request_.max_memory_bytes;
    model::FunctionSink sink([](const Batch&) { return true; });
    FindingList ignored(0);
    const auto all = (*view)->scan(request, sink, ignored);
    request.predicate.terms = {{std::string(model::k_number_column), "0.."}};
    const auto numbered = (*view)->scan(request, sink, ignored);
    return all &&
           (numbered ? numbered->rows < all->rows : model::is_caused_by_damage(numbered.error()));
  }

  // Compares `earlier_[index]` with the copy or store at `later`, which has the history `now`.
  Result<void> compare(std::size_t index, const std::string& later,
                       const Result<model::StoreHistory>& now, bool is_due,
                       BackupFacts& facts) const {
    VARVE_TRY(now);
    VARVE_ASSIGN(const auto then, recorded_history(place_of(earlier_[index].name)));
    const model::Changes since = model::changes_between(then, *now);
    facts.recreated = since.has_unrecorded_change;
    // Damage that has ended without an event was cut off in place, or by another program.
    facts.repaired = since.has_lossy_event || (facts.verified && index > 0 &&
                                               !earlier_[index - 1].verified && !since.has_event);
    const bool replaced =
        facts.recreated || facts.repaired || facts.held || since.has_lossless_salvage;
    auto found = compare_copies(format_, files_, store_path(files_, place_of(earlier_[index].name)),
                                store_path(files_, later), open_options(), {replaced, is_due});
    // If it is a copy of the very damage that the repair has undone, it has nothing of its own.
    if (!facts.verified && since.has_lossless_salvage) {
      const bool is_incomparable =
          found ? *found == model::Succession::lost && hides_numbers(earlier_[index].name)
                : model::is_caused_by_damage(found.error());
      if (is_incomparable) {
        found = model::Succession::undecided;
      }
    }
    VARVE_ASSIGN(facts.succession, std::move(found));
    // No writer can have made the later file from this one if it existed at that time.
    if (facts.succession == model::Succession::rewritten &&
        earlier_[index].seen.coexisted_with({now->birth, UINT64_MAX})) {
      facts.succession = model::Succession::undecided;
    }
    return {};
  }

  // `newest` is the new backup, or the store if there is none. Each backup is compared with the
  // next verified one when that is new, and again before its removal.
  Survey survey(const std::string& newest, std::optional<std::uint64_t> keep_last) const {
    Survey out{{}, std::vector<std::string>(earlier_.size())};
    for (const SeriesEntry& entry : earlier_) {
      out.facts.push_back({.verified = entry.verified, .held = entry.held});
    }
    const std::size_t due = first_due(out.facts, keep_last);
    // Of the earlier ones that are newer than the one at hand.
    std::vector<std::string> verified;
    std::set<std::string> abandoned;
    for (std::size_t i = 0; i < earlier_.size(); ++i) {
      BackupFacts& facts = out.facts[i];
      if (std::string place = place_of(earlier_[i].name); is_abandoned(place)) {
        abandoned.insert(std::move(place));
      } else {
        // A backup of an abandoned history cannot show what the store has lost since.
        std::erase_if(verified, [&](const std::string& next) { return abandoned.contains(next); });
      }
      const auto check = [&]() -> Result<void> {
        if (i >= due) {
          VARVE_ASSIGN(facts.use, use_of(earlier_[i].name));
        } else if (!facts.held && !verified.empty()) {
          return {};
        }
        // A backup that has rotted since its verification cannot answer for the one before it.
        for (const std::string& next : verified | std::views::reverse) {
          if (!facts.held && compare(i, next, recorded_history(next), i >= due, facts)) {
            return {};
          }
        }
        return compare(i, newest, history_, i >= due, facts);
      };
      if (const auto checked = check(); !checked) {
        out.errors[i] = checked.error().text();
      }
      if (facts.verified) {
        verified.push_back(place_of(earlier_[i].name));
      }
    }
    SparedParts parts(format_, files_, open_options(), store_path(files_, newest));
    for (std::size_t i = 0; i < earlier_.size(); ++i) {
      const std::string copy = store_path(files_, place_of(earlier_[i].name));
      if (const auto found = parts.add_older(copy, out.facts[i]); !found) {
        out.facts[i].use = BackupFacts::Use::unknown;
        out.errors[i] = found.error().text();
      }
    }
    return out;
  }

  Result<void> set_hold(const std::string& name, bool held) {
    VARVE_ASSIGN(const auto top, home_->open_directory(name));
    if (held) {
      VARVE_ASSIGN(const auto file, top->open_file(k_hold_name, io::OpenMode::create));
      VARVE_TRY(file->write_at(base::as_bytes(k_hold_text), 0));
      VARVE_TRY(file->sync());
    } else {
      VARVE_TRY(top->remove_file(k_hold_name));
    }
    return top->sync();
  }

  Result<void> remove(const std::string& name) {
    VARVE_ASSIGN(const auto staging,
                 model::StagingDirectory::create(files_, environment_, place_of(name)));
    VARVE_TRY(home_->rename(name, staging->directory(), model::k_staged_backup));
    VARVE_TRY(staging->directory().sync());
    return home_->sync();
  }

  // Empty if nothing needs saying.
  static std::string why_kept(BackupFate fate, const BackupFacts& facts, const std::string& error) {
    // A damaged backup may number its records wrongly, so it proves no loss.
    switch (fate == BackupFate::last_copy && !facts.verified ? BackupFate::before_replacement
                                                             : fate) {
      case BackupFate::in_use:
        return facts.use == BackupFacts::Use::has_other_files ? "files were added to it"
               : facts.use == BackupFacts::Use::written_to    ? "it was written to"
                                                              : "it is of another store";
      case BackupFate::unchecked:
        return "it could not be checked (" + error + ")";
      case BackupFate::last_intact:
        return "it has the last intact " + facts.intact_part +
               (facts.part_is_missing
                    ? ", which the store has lost; `varve repair --backups` puts that back, or "
                      "delete this backup"
                    : "; see `varve verify`");
      case BackupFate::last_copy:
        return "it has records that the store has lost since; rename it to keep it for good, or "
               "delete it";
      case BackupFate::before_replacement:
        return "it may have records that the store has lost, because the store was damaged, "
               "repaired or replaced since; rename it to keep it for good, or delete it";
      default:
        return {};
    }
  }

  // From now on, a repair compares the store with a backup that lacks them too.
  std::string lost_consumers_warning() const {
    const auto previous = std::ranges::find(earlier_, true, &SeriesEntry::verified);
    if (previous == earlier_.end()) {
      return {};
    }
    std::string warning;
    const std::string copy = store_path(files_, place_of(previous->name));
    for (const model::IntentChange& change : model::intent_changes(format_, files_, copy, path_)) {
      if (change.is_lost) {
        add_sentence(warning, "the log has lost the consumer " + change.name +
                                  ", so start it before the writer drops any records");
      }
    }
    return warning;
  }

  Result<void> prune(const std::string& newest, WriteReport& report) {
    const Survey found = survey(newest, series_.keep_last);
    const std::vector<BackupFate> plan = plan_pruning(found.facts, series_.keep_last);
    std::string warning = lost_consumers_warning();
    bool may_remove = true;
    // Every hold is durable before a backup goes that was the evidence for it.
    for (std::size_t i = 0; i < plan.size(); ++i) {
      const std::string& name = earlier_[i].name;
      if (const bool held = is_held(plan[i], found.facts[i]);
          held != earlier_[i].held && !request_.dry_run) {
        if (const auto marked = set_hold(name, held); !marked && std::exchange(may_remove, false)) {
          add_sentence(warning, "no backup was removed, because " + name + " cannot be marked (" +
                                    marked.error().text() + ")");
        }
      }
      if (const std::string why = why_kept(plan[i], found.facts[i], found.errors[i]);
          !why.empty()) {
        add_sentence(warning, name + " is kept: " + why);
      }
    }
    // Oldest first, so that after a crash each backup that is left still has its successor.
    for (std::size_t i = plan.size(); i-- > 0;) {
      if (plan[i] == BackupFate::remove && may_remove) {
        if (!request_.dry_run) {
          VARVE_TRY(remove(earlier_[i].name));
        }
        report.actions.push_back({place_of(earlier_[i].name), "remove", 0, 0});
      }
    }
    if (series_.keep_last && !former_origin_.empty()) {
      add_sentence(warning, "the backups that were made from " + former_origin_ +
                                " are never removed, because the store has another path now");
    }
    if (!warning.empty()) {
      report.detail.set("warning", warning);
    }
    return {};
  }

  const Format& format_;
  io::FileSystem& files_;
  const std::string& path_;
  const BackupSeries& series_;
  const WriteRequest& request_;
  io::Environment& environment_;
  std::string origin_;
  std::string stem_;
  std::unique_ptr<io::Directory> home_;
  std::vector<SeriesEntry> earlier_;  // newest first
  std::uint64_t last_number_ = 0;
  Result<model::StoreHistory> history_;  // of the store
  std::string former_origin_;            // of backups of this name whose store is no longer there
};

}  // namespace

Result<std::vector<SeriesEntry>> list_series(io::FileSystem& files, const std::string& directory) {
  VARVE_ASSIGN(const auto home, files.open_directory(directory));
  VARVE_ASSIGN(const auto entries, home->list());
  std::vector<SeriesEntry> out;
  for (const io::DirectoryEntry& found : entries) {
    const auto name = model::parse_backup_name(found.name);
    if (!name || found.identity.type != io::FileType::directory) {
      continue;
    }
    SeriesEntry entry{found.name, name->verified, false, name->stem, name->number};
    const std::string place = io::join(directory, found.name);
    if (const auto catalogue = model::read_catalogue(files, place); catalogue && catalogue->valid) {
      entry.format = catalogue->format;
      entry.origin = catalogue->origin;
      entry.seen = {catalogue->history.birth, catalogue->created_us};
    }
    const auto hold = files.identity_of(io::join(place, k_hold_name));
    entry.held = hold || hold.error().system_errno != ENOENT;
    out.push_back(std::move(entry));
  }
  std::ranges::sort(out, std::greater(), &SeriesEntry::number);
  return out;
}

bool is_good_backup(Verdict verdict, const FindingList& findings) {
  return (verdict == Verdict::clean || verdict == Verdict::torn) &&
         std::ranges::none_of(findings.findings(), model::shows_lost_records);
}

Result<WriteReport> backup_into(const Format& format, io::FileSystem& files,
                                const std::string& path, const BackupSeries& series,
                                const WriteRequest& request) {
  return SeriesBackup(format, files, path, series, request).run();
}

}  // namespace varve::store
