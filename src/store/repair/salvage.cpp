// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/repair/salvage.hpp"

#include <algorithm>
#include <charconv>
#include <iterator>
#include <utility>

#include "base/format.hpp"
#include "base/size_text.hpp"
#include "engine/backup/backup_name.hpp"
#include "engine/backup/intent.hpp"
#include "engine/files/inner_swap.hpp"
#include "engine/files/staging_directory.hpp"
#include "engine/fill/fill.hpp"
#include "engine/other_reading.hpp"
#include "engine/replace/salvage_in_place.hpp"
#include "engine/salvage_context.hpp"
#include "model/descriptor.hpp"
#include "model/repair_plan.hpp"
#include "store/backup/backup_directory.hpp"
#include "store/repair/repair_ways.hpp"

namespace varve::store {

namespace {

// A restore takes only a backup, and refuses one that is damaged.
bool is_verified_backup(io::FileSystem& files, const std::string& copy) {
  const std::string place = io::split_path(copy).parent;
  return store_in_backup(files, place) && !place.ends_with(model::k_unverified_suffix);
}

std::vector<Consequence> without_items(std::vector<Consequence> all) {
  for (Consequence& one : all) {
    one.items.clear();
  }
  return all;
}

void take_ways(const RepairWays& ways, Salvaged& out) {
  const model::RepairChoice choice = ways.choice_of_salvage();
  for (std::size_t i = 0; i < ways.all().size(); ++i) {
    const RepairWay& way = ways.all()[i];
    const bool is_best = i == choice.index;
    if (way.kind == RepairWay::Kind::thorough && way.trial) {
      out.thorough.push_back({way.added.begin()->first, way.trial->report.kept.records,
                              is_best && !way.facts.is_unproven});
    } else if (way.kind == RepairWay::Kind::salvage || is_best) {
      out.best_way = is_best ? out.ways.size() : out.best_way;
      out.ways.push_back(
          {way.added, without_items(way.consequences), is_best && choice.is_recommended});
    }
  }
  if (out.ways.size() == 1) {
    out.ways.clear();
  }
}

Result<void> take_advice(const Format& format, io::FileSystem& files, const std::string& path,
                         const model::SalvageTrial& requested, Salvaged& out) {
  const model::FillOutcome& fill = requested.source->outcome();
  RepairWays ways(format, files, path, requested.request, requested, UnfinishedEnd::is_crash);
  VARVE_TRY(ways.failure());
  take_ways(ways, out);
  out.untaken_records = fill.untaken_records;
  if (fill.restore_from.empty()) {
    return {};
  }
  OfferedRestore& restore = out.restore.emplace(fill.restore_from);
  restore.consequences = model::restore_consequences(format, files, restore.copy, path, true);
  for (const model::IntentChange& change :
       model::intent_changes(format, files, restore.copy, path)) {
    if (change.kind != model::IntentChange::Kind::policy) {  // a queue keeps its own
      restore.consequences.push_back(model::consequence_of_intent(change));
    }
  }
  if (requested.report.verdict != Verdict::damaged || !is_verified_backup(files, restore.copy)) {
    return {};
  }
  ways.weigh_restore(restore.copy);
  if (const RepairWay& last = ways.all().back(); last.kind == RepairWay::Kind::restore) {
    std::ranges::copy_if(last.consequences, std::back_inserter(restore.consequences),
                         [](const Consequence& one) { return one.count != 0; });
    restore.is_recommended = ways.choice().index + 1 == ways.all().size() &&
                             model::facts_of(restore.consequences).wrong.count == 0;
  }
  return {};
}

// Sets "ways", and "restore" in "fill".
void add_advice_to_detail(Salvaged& salvaged) {
  Json& detail = salvaged.report.detail;
  model::set_ways(detail, salvaged.ways);
  if (detail.find("fill") == nullptr) {
    return;
  }
  Json restore;
  if (salvaged.restore) {
    restore.set("from", salvaged.restore->copy);
    for (const Consequence& one : salvaged.restore->consequences) {
      model::add_consequence(restore, one);
    }
    restore.set("recommended", salvaged.restore->is_recommended);
  }
  Json fill = *detail.find("fill");
  model::remove_member(fill, "restore");
  fill.set("restore", std::move(restore));
  model::remove_member(detail, "fill");
  detail.set("fill", std::move(fill));
}

}  // namespace

Result<MaxLoss> parse_max_loss(const std::string& text) {
  MaxLoss out;
  if (const auto bytes = base::size_from_text(text)) {
    out.bytes = bytes;
    return out;
  }
  double value = 0;
  const char* last = text.data() + (text.ends_with('%') ? text.size() - 1 : 0);
  const auto [end, error] = std::from_chars(text.data(), last, value);
  if (error != std::errc() || end != last || !(value >= 0 && value <= 100)) {
    return fail(ErrorCode::invalid_argument, "max-loss",
                base::format("--max-loss '{}': expected a size such as 64K, or 0% to 100%", text));
  }
  out.percent = value;
  return out;
}

Result<void> finish_killed_swap(io::FileSystem& files, const std::string& path) {
  model::StagingDirectory::clear_abandoned(files, path);
  VARVE_TRY(model::finish_inner_swap(files, path));
  return {};
}

Result<Salvaged> salvage(const Format& format, io::FileSystem& files, const std::string& path,
                         SalvageRequest request, bool replace, FindingSink& findings,
                         const AnnounceSalvage& announce) {
  if (format.descriptor().repair.holds_jobs) {
    request.options.emplace(k_hold_option, "1");
  }
  Salvaged out;
  if (replace) {
    const auto before_acting = [&](const model::SalvageTrial& dry_run) -> Result<void> {
      if (announce) {
        announce(dry_run.report);
      }
      return take_advice(format, files, path, dry_run, out);
    };
    VARVE_ASSIGN(out.report,
                 model::salvage_in_place(format, files, path, request, findings, before_acting));
    add_advice_to_detail(out);
    return out;
  }
  VARVE_ASSIGN(auto source, model::SalvageSource::open(format, files, path, request));
  SalvageRequest shown = request;
  model::change_context(shown).reads_other_files =
      request.options.contains(model::k_skip_unreadable_option);
  VARVE_ASSIGN(model::SalvageTrial done,
               model::try_salvage(format, std::move(source), shown, &findings));
  model::change_context(done.request).reads_other_files = false;  // for the trials of other ways
  VARVE_TRY(take_advice(format, files, path, done, out));
  out.report = std::move(done.report);
  add_advice_to_detail(out);
  if (const auto* const required =
          model::required_reading(format, files, path, request, done.faults.reading)
              .value_or(nullptr)) {
    out.warning = path + ": " + model::advice_to_use(*required);
  }
  return out;
}

}  // namespace varve::store
