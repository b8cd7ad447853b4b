// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/repair/salvage.hpp"

#include <fmt/format.h>

#include <charconv>

#include "base/size_text.hpp"
#include "engine/fill/fill.hpp"
#include "engine/other_reading.hpp"
#include "engine/replace/inner_swap.hpp"
#include "engine/replace/salvage_in_place.hpp"
#include "engine/replace/staging_directory.hpp"
#include "model/repair_plan.hpp"
#include "store/repair/repair_ways.hpp"

namespace varve::store {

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
                fmt::format("--max-loss '{}': expected a size such as 64K, or 0% to 100%", text));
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
                         const SalvageRequest& request, bool replace, FindingSink& findings,
                         const AnnounceSalvage& announce) {
  Salvaged out;
  const auto rank = [&](const SalvageReport& requested, model::SalvageSource& source) {
    const auto dry_run = [&](const model::WayOptions& added) -> Result<SalvageReport> {
      SalvageRequest other = request;
      other.target.clear();
      other.max_loss = {};
      other.options.insert(added.begin(), added.end());
      if (auto compared = other.options.extract(model::k_compare_restore_option)) {
        model::change_context(other).compared_backup = std::move(compared.mapped());
      }
      FindingList ignored(0);
      if (!added.contains(model::k_fill_unproven_option)) {
        return source.salvage(other, ignored);
      }
      VARVE_ASSIGN(const auto filled, model::SalvageSource::open(format, files, path, other));
      return filled->salvage(other, ignored);
    };
    return rank_repairs(format, files, request, requested, dry_run);
  };
  RankedRepairs ranked;
  if (replace) {
    const auto before_acting = [&](const SalvageReport& dry_run,
                                   model::SalvageSource& source) -> Result<void> {
      if (announce) {
        announce(dry_run);
      }
      ranked = rank(dry_run, source);
      return {};
    };
    VARVE_ASSIGN(out.report,
                 model::salvage_in_place(format, files, path, request, findings, before_acting));
    add_ranking(ranked, out.report.detail);
    out.ways = std::move(ranked.ways);
    return out;
  }
  model::ReadingJudge given(&findings);
  VARVE_ASSIGN(out.source, model::SalvageSource::open(format, files, path, request));
  VARVE_ASSIGN(out.report, out.source->salvage(request, given));
  ranked = rank(out.report, *out.source);
  add_ranking(ranked, out.report.detail);
  out.ways = std::move(ranked.ways);
  if (const auto* const required =
          model::required_reading(format, files, path, request, given).value_or(nullptr)) {
    out.warning = path + ": " + model::advice_to_use(*required);
  }
  return out;
}

}  // namespace varve::store
