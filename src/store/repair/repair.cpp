// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/repair/repair.hpp"

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <iterator>
#include <optional>
#include <utility>
#include <vector>

#include "base/article.hpp"
#include "base/format.hpp"
#include "base/words.hpp"
#include "engine/files/inner_swap.hpp"
#include "engine/fill/survey.hpp"
#include "io/access.hpp"
#include "io/join.hpp"
#include "model/consequences.hpp"
#include "model/effect.hpp"
#include "model/missing_product.hpp"
#include "store/backup/restore_places.hpp"
#include "store/open.hpp"
#include "store/repair/repair_backups.hpp"
#include "store/repair/salvage.hpp"
#include "store/repair/store_repair.hpp"

namespace varve::store {

namespace {

Result<const Format*> format_of_backup(std::span<const Format* const> formats, ErrorWatch& files,
                                       const std::string& store, const std::string& named) {
  VARVE_ASSIGN(const LatestBackup backup, named_backup(formats, files, store, named));
  auto source = find_restore_source(formats, files, backup.place);
  if (!source && source.error().code == ErrorCode::not_a_store) {
    source.error().message =
        "there is no readable backup.json here; --restore takes one backup, or a directory of them "
        "if the store is missing or empty; for any other store, pass the directory with --backups";
  }
  VARVE_TRY(source);
  return source->format;
}

// A mistyped path has no backups, and a volume that is not mounted mostly lacks the directory above
// the store too. The plan warns of the case that remains.
Result<const Format*> format_of_missing_store(std::span<const Format* const> formats,
                                              ErrorWatch& files, const std::string& named,
                                              const RepairRequest& request, Error absence) {
  const std::string path = io::resolve_link(files, named);
  const std::string& directory = request.backups;
  if (directory.empty() && request.restore.empty()) {
    absence.message += "; if the store is lost, pass --backups DIR";
    return std::unexpected(std::move(absence));
  }
  if (!files.identity_of(io::split_path(path).parent)) {
    absence.message +=
        "; the directory above it is missing too, so check that its volume is mounted, and "
        "otherwise create that directory";
    return std::unexpected(std::move(absence));
  }
  if (!request.restore.empty()) {
    return format_of_backup(formats, files, path, request.restore);
  }
  std::optional<StoreBackup> namesake;
  for (const Format* const format : formats) {
    const auto backups = backups_of(*format, files, path, directory);
    if (!backups && backups.error().code != ErrorCode::not_a_store) {
      return refuse_unreadable_backup(backups.error());
    }
    // The link may lead to a volume that is not mounted, so only the operator may restore there.
    if (backups && path == named && std::ranges::any_of(*backups, &StoreBackup::is_of_this_path)) {
      return format;
    }
    for (const StoreBackup& backup : backups.value_or(std::vector<StoreBackup>())) {
      if (!namesake && backup.may_be_chosen() && has_name_of_store(files, path, backup)) {
        namesake = backup;
      }
    }
  }
  UnreadableBackups unreadable;
  take_unreadable_backups(files, path, directory, {}, unreadable);
  if (!unreadable.empty()) {
    return refuse_unreadable_backup(unreadable.begin()->second);
  }
  absence.message += namesake && namesake->is_of_this_path
                         ? "; the link leads to " + path + ", so check that its volume is mounted"
                         : "; no backup was made from this path, so check its spelling";
  if (namesake) {
    absence.message += "; if the store belongs there, run `" +
                       restore_command(named, request, namesake->path) + '`';
  }
  return std::unexpected(std::move(absence));
}

Result<const Format*> format_to_repair(std::span<const Format* const> formats, ErrorWatch& files,
                                       const std::string& path, const RepairRequest& request,
                                       std::string_view name) {
  if (is_backup_or_its_store(files, path)) {
    return fail(ErrorCode::invalid_argument, "repair",
                "this is a backup, which must stay as it was made; name the store, and pass the "
                "backup with --backups",
                path);
  }
  if (auto there = files.identity_of(path); !there) {
    if (there.error().system_errno == ENOENT) {
      return format_of_missing_store(formats, files, path, request, there.error());
    }
    return std::unexpected(std::move(there).error());
  }
  if (!request.restore.empty()) {
    return format_of_backup(formats, files, path, request.restore);
  }
  const auto found = locate(formats, files, path, name);
  if (!found &&
      (found.error().code == ErrorCode::not_a_store || found.error().system_errno == EIO) &&
      !request.backups.empty()) {
    if (const Format* const format = format_of_backups(formats, files, path, request.backups)) {
      return format;
    }
  }
  VARVE_TRY(found);
  return found->format;
}

// The stores in a server's data directory, without the originals that repairs have kept there.
std::vector<std::string> tenants_in(const Format& format, io::FileSystem& files,
                                    const std::string& path, const RepairRequest& request) {
  std::vector<std::string> out;
  const auto view =
      format.open(files, path, {request.threads, request.max_memory_bytes, request.options});
  const auto info = view ? (*view)->info() : std::unexpected(view.error());
  if (info && info->tenants) {
    for (const std::string& name : *info->tenants) {
      if (!name.contains(".before-")) {
        out.push_back(io::join(path, name));
      }
    }
  }
  return out;
}

Result<void> refuse_lost_tenant(const Format& format, io::FileSystem& files,
                                const std::string& path, const RepairRequest& request) {
  if (request.backups.empty()) {
    return {};
  }
  VARVE_ASSIGN(const auto backups, backups_of(format, files, path, request.backups));
  const auto newest = std::ranges::find(backups, true, &StoreBackup::verified);
  if (newest == backups.end()) {
    return {};
  }
  for (const std::string& saved : tenants_in(format, files, newest->path, request)) {
    if (const std::string tenant = path + saved.substr(newest->path.size());
        !files.identity_of(tenant)) {
      return fail(ErrorCode::damaged, "repair",
                  "this tenant is missing; unless it was removed on purpose, run `" +
                      restore_command(tenant, request, saved) + '`',
                  tenant);
    }
  }
  return {};
}

// Each tenant has its own plan, which needs its own consent. So one run repairs one of them.
Result<RepairReport> repair_next_tenant(std::span<const Format* const> formats,
                                        const Format& format, ErrorWatch& files,
                                        const std::string& path,
                                        const std::vector<std::string>& tenants,
                                        const RepairRequest& request) {
  RepairReport healthy{.path = path, .format = std::string(format.name())};
  std::vector<std::pair<std::string, std::string>> broken;  // with the place of their backups
  std::vector<Error> hopeless;
  std::vector<Error> undecided;  // for newer data, or a key that is kept elsewhere
  for (const std::string& tenant : tenants) {
    RepairRequest dry_run = request;
    dry_run.dry_run = true;
    auto plan = repair_store(formats, format, files, tenant, dry_run);
    if (!plan && plan.error().reason == k_foreign_backups_reason) {  // it may be newer than they
      dry_run.backups.clear();
      plan = repair_store(formats, format, files, tenant, dry_run);
    }
    // Neither must block the others.
    if (!plan &&
        (plan.error().code == ErrorCode::damaged || plan.error().code == ErrorCode::unsupported)) {
      (plan.error().code == ErrorCode::damaged ? hopeless : undecided).push_back(plan.error());
      continue;
    }
    VARVE_TRY(plan);
    healthy.backups_found = std::max(healthy.backups_found, plan->backups_found);
    if (plan->outcome != RepairOutcome::healthy) {
      broken.emplace_back(tenant, dry_run.backups);
    } else {
      std::ranges::move(plan->consequences, std::back_inserter(healthy.consequences));
    }
  }
  if (broken.empty() && !hopeless.empty()) {
    return std::unexpected(hopeless.front());
  }
  if (broken.empty() && !undecided.empty()) {
    return std::unexpected(undecided.front());
  }
  if (!request.backups.empty() && healthy.backups_found == 0) {
    return refuse_foreign_backups(path, request.backups);
  }
  if (broken.empty()) {
    VARVE_TRY(refuse_lost_tenant(format, files, path, request));
    return healthy;
  }
  RepairRequest first = request;
  first.backups = broken.front().second;
  VARVE_ASSIGN(RepairReport report,
               repair_store(formats, format, files, broken.front().first, first));
  if (const std::uint64_t others = broken.size() - 1 + hopeless.size(); others != 0) {
    report.consequences.push_back(model::consequence_of(
        "tenants_remain", model::Bound::exact, others,
        "a repair is also needed by " + model::count_of(others, "other tenant")));
  }
  if (!undecided.empty()) {
    report.consequences.push_back(model::consequence_of(
        "follow_up", model::Bound::exact, undecided.size(),
        "this build cannot decide on " + model::count_of(undecided.size(), "other tenant") +
            ", such as " + undecided.front().path +
            "; `varve verify` names the version, key or limit that is needed"));
  }
  return report;
}

// The plan of the killed run is not stored, and an unknown loss never counts as none.
void state_completed_swap(RepairReport& report) {
  report.consequences.insert(
      report.consequences.begin(),
      model::consequence_of("repair_completed", model::Bound::at_least, 0,
                            "this has completed an interrupted repair, whose plan still applies; "
                            "the original is kept inside the store"));
  if (report.outcome == RepairOutcome::healthy) {
    report.verdict = Verdict::damaged;
    report.outcome = RepairOutcome::repaired;
  }
}

Result<RepairReport> repair_watched(std::span<const Format* const> formats, ErrorWatch& files,
                                    const std::string& path, const RepairRequest& request,
                                    std::string_view format) {
  const bool was_interrupted = !model::refuse_inner_swap(files, path);
  if (!request.dry_run) {
    VARVE_TRY(finish_killed_swap(files, path));
  }
  VARVE_ASSIGN(const Format* const found, format_to_repair(formats, files, path, request, format));
  VARVE_TRY(model::require_built(*found, path));
  for (const auto& option : request.options) {
    if (std::ranges::none_of(found->options(), [&](const OptionSpec& spec) {
          return spec.name == option.first && base::lists_word(spec.verbs, "repair");
        })) {
      return fail(ErrorCode::invalid_argument, "usage",
                  base::format("the option {} does not apply to the repair of {} store",
                               option.first, base::with_article(found->name())));
    }
  }
  auto report = repair_store(formats, *found, files, path, request);
  if (!report && report.error().reason == k_tenants_reason) {
    if (const auto tenants = tenants_in(*found, files, path, request); !tenants.empty()) {
      report = repair_next_tenant(formats, *found, files, path, tenants, request);
    }
  }
  if (report && was_interrupted && !request.dry_run) {
    state_completed_swap(*report);
  }
  if (report && !report->command.empty() && !format.empty()) {
    report->command += " --format " + std::string(format);
  }
  return report;
}

}  // namespace

Result<RepairReport> repair(std::span<const Format* const> formats, const std::string& path,
                            const RepairRequest& request, std::string_view format) {
  ErrorWatch files(request.files != nullptr ? *request.files : io::posix_file_system());
  auto report = repair_watched(formats, files, path, request, format);
  // Neither a refusal nor a clean bill may rest on a failed call.
  if (report ? report->outcome != RepairOutcome::repaired
             : !model::stops_the_fill(report.error())) {
    VARVE_TRY(files.check());
  }
  return report;
}

}  // namespace varve::store

namespace varve {

Result<RepairReport> repair(const std::string& path, const RepairRequest& request) {
  return store::repair(formats(), path, request);
}

}  // namespace varve
