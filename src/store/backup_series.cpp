// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/backup_series.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>

#include "base/ensure.hpp"
#include "base/json_writer.hpp"
#include "base/whole_number.hpp"
#include "engine/copy_catalogue.hpp"
#include "engine/staging_directory.hpp"
#include "io/read_meter.hpp"
#include "model/cursor.hpp"
#include "store/backup_directory.hpp"

namespace varve::store {

namespace {

constexpr std::size_t k_series_time_bytes = std::string_view("00000000T000000Z").size();

struct SeriesEntry {
  std::uint64_t number = 0;
  std::string name;

  bool verified() const { return !name.ends_with(k_unverified_suffix); }
};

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
        stem_(model::copy_name(origin_) + '-') {}

  Result<WriteReport> run() {
    VARVE_ENSURE(series_.keep_last != 0U);
    // A missing parent may be a disk that is not mounted.
    VARVE_TRY(files_.open_directory(io::split_path(series_.directory).parent));
    if (request_.dry_run && !files_.identity_of(series_.directory)) {
      return format_.backup(files_, path_, series_.directory, request_);
    }
    VARVE_ASSIGN(home_, files_.make_directories(series_.directory));
    VARVE_TRY(list());
    const std::string name = next_name();
    const std::string unverified = name + std::string(k_unverified_suffix);
    WriteRequest copying = request_;
    if (!earlier_.empty()) {
      copying.options[model::k_since_option] = place_of(earlier_.front().name);
      copying.options[model::k_check_earlier_option] = "1";
    }
    io::read_meter().expect_passes(2);  // the copy's records, and its hashes
    VARVE_ASSIGN(WriteReport report, format_.backup(files_, path_, place_of(unverified), copying));
    if (!request_.dry_run) {
      VARVE_TRY(verify(unverified));
      VARVE_TRY(home_->rename_no_replace(unverified, *home_, name));
      VARVE_TRY(home_->sync());
    }
    Json::Object detail = *report.detail.as_object();
    std::erase_if(detail, [](const auto& member) { return member.first == "target"; });
    report.detail =
        Json(std::move(detail)).set("target", place_of(name)).set("verified", !request_.dry_run);
    VARVE_TRY(prune(request_.dry_run ? path_ : place_of(name), report));
    return report;
  }

 private:
  std::string place_of(const std::string& name) const { return io::join(series_.directory, name); }
  Result<std::unique_ptr<StoreView>> view_of(const std::string& place) const {
    return open_view(format_, files_, store_path(files_, place),
                     {request_.threads, request_.max_memory_bytes, request_.options});
  }

  // Of a name that next_name() can have made. A backup that its owner renamed has left the series.
  std::optional<std::uint32_t> number_of(std::string_view name) const {
    name.remove_suffix(name.ends_with(k_unverified_suffix) ? k_unverified_suffix.size() : 0);
    const std::size_t dash = name.find('-', stem_.size());
    if (!name.starts_with(stem_) || dash == std::string_view::npos ||
        name.size() != dash + 1 + k_series_time_bytes) {
      return std::nullopt;
    }
    return base::whole_number<std::uint32_t>(name.substr(stem_.size(), dash - stem_.size()));
  }

  std::string next_name() const {
    std::string time;
    base::append_rfc3339(time, environment_.now_us());
    std::erase_if(time, [](char c) { return c == '-' || c == ':'; });
    return fmt::format("{}{:06}-{}Z", stem_, last_number_ + 1,
                       time.substr(0, k_series_time_bytes - 1));
  }

  // The path may name the log's directory inside the store that is copied.
  bool is_of_this_store(const model::Catalogue& catalogue) const {
    const auto place = io::split_path(origin_);
    return catalogue.valid && catalogue.format == format_.name() &&
           (catalogue.origin == origin_ ||
            (catalogue.origin == place.parent &&
             model::kind_of(format_.descriptor().entries, place.name) == model::EntryKind::log));
  }

  Result<void> list() {
    VARVE_ASSIGN(const auto entries, home_->list());
    for (const io::DirectoryEntry& entry : entries) {
      const auto number = number_of(entry.name);
      if (!number || entry.identity.type != io::FileType::directory) {
        continue;
      }
      last_number_ = std::max<std::uint64_t>(last_number_, *number);
      if (const auto catalogue = model::read_catalogue(files_, place_of(entry.name));
          catalogue && is_of_this_store(*catalogue)) {
        earlier_.push_back({*number, entry.name});
      }
    }
    std::ranges::sort(earlier_, std::greater(), &SeriesEntry::number);
    return {};
  }

  // A torn end is what a crash leaves of a store, and no fault of its backup, unless durable
  // records are known to be missing there.
  Result<void> verify(const std::string& name) const {
    VARVE_ASSIGN(const auto view, view_of(place_of(name)));
    VerifyRequest whole;
    whole.threads = request_.threads;
    FindingList findings;
    VARVE_ASSIGN(const VerifyReport report, view->verify(whole, findings));
    const bool lost = std::ranges::any_of(findings.findings(), [](const Finding& finding) {
      return finding.code == "committed-end-ahead" || finding.code == "early-end";
    });
    if (!lost && (report.verdict == Verdict::clean || report.verdict == Verdict::torn)) {
      return {};
    }
    return fail(report.verdict == Verdict::unknown ? ErrorCode::unsupported : ErrorCode::damaged,
                "backup-unverified",
                "the new backup does not verify, so no earlier one was removed; run `varve verify` "
                "on it and on the store",
                place_of(name));
  }

  // Whether the log in the backup `later` lacks the last record of `earlier`, although no drop,
  // truncation or compaction removed it. No checksum shows the loss of a log's last files.
  Result<bool> went_back(const std::string& earlier, const std::string& later) const {
    VARVE_ASSIGN(const auto before, view_of(earlier));
    VARVE_ASSIGN(const auto after, view_of(later));
    VARVE_ASSIGN(const model::LogExtent then, model::read_extent(*before));
    VARVE_ASSIGN(const model::LogExtent now, model::read_extent(*after));
    VARVE_ASSIGN(const auto end, model::cursor_up_to(UINT64_MAX, then, format_, *before));
    if (!end || now.store != then.store || now.truncations.count() > then.truncations.count()) {
      return false;
    }
    VARVE_ASSIGN(const auto how, model::check_cursor(*end, now, format_, *after));
    return how.kind == model::Continuity::Kind::went_back ||
           how.kind == model::Continuity::Kind::another_store;
  }

  // Why a backup that is due for removal stays; empty if it goes.
  std::string reason_to_keep(const std::string& name) {
    const auto catalogue = model::read_catalogue(files_, place_of(name));
    if (!catalogue) {
      return "its catalogue cannot be read";
    }
    const auto top = home_->open_directory(name);
    const auto entries = top ? (*top)->list() : std::unexpected(top.error());
    if (!entries || std::ranges::any_of(*entries, [&](const io::DirectoryEntry& entry) {
          return entry.name != catalogue->store && entry.name != model::k_backup_catalogue_name &&
                 entry.name != "SHA256SUMS";
        })) {
      return "files were added to it";
    }
    const std::string copy = io::join(place_of(name), catalogue->store);
    if (const std::string id = store_id_of(format_, files_, copy);
        !id.empty() && id != store_id_of(format_, files_, path_)) {
      return "it is of another store";
    }
    const auto differences = model::check_catalogue(
        files_, copy, *catalogue, false, format_.descriptor().explain_backup_differences);
    if (!differences) {
      return differences.error().text();
    }
    return std::ranges::count(*differences, Severity::note, &Finding::severity) != 0
               ? "it was written to"
               : "";
  }

  Result<void> remove(const std::string& name) {
    VARVE_ASSIGN(const auto staging,
                 model::StagingDirectory::create(files_, environment_, place_of(name)));
    VARVE_TRY(home_->rename(name, staging->directory(), model::k_staged_backup));
    VARVE_TRY(staging->directory().sync());
    return home_->sync();
  }

  // `next` is the new backup, or the store in a dry run.
  Result<void> prune(std::string next, WriteReport& report) {
    std::uint64_t kept = 1;
    std::string warning;
    for (const SeriesEntry& entry : earlier_) {
      const bool is_due = kept == series_.keep_last;
      std::string reason = is_due ? reason_to_keep(entry.name) : "";
      if (reason.empty() && entry.verified() && (is_due || kept == 1) &&
          went_back(place_of(entry.name), next).value_or(false)) {
        reason =
            "it has records that the store has lost since; rename it to keep it for good, or "
            "delete it";
      }
      if (!reason.empty()) {
        warning += fmt::format("{}{} is kept: {}", warning.empty() ? "" : "; ", entry.name, reason);
      }
      if (entry.verified() && (!is_due || !reason.empty())) {
        next = place_of(entry.name);
        kept += is_due ? 0 : 1;
      }
      if (is_due && reason.empty()) {
        if (!request_.dry_run) {
          VARVE_TRY(remove(entry.name));
        }
        report.actions.push_back({place_of(entry.name), "remove", 0, 0});
      }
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
};

}  // namespace

Result<WriteReport> backup_into(const Format& format, io::FileSystem& files,
                                const std::string& path, const BackupSeries& series,
                                const WriteRequest& request) {
  return SeriesBackup(format, files, path, series, request).run();
}

}  // namespace varve::store
