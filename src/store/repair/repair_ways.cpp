// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/repair/repair_ways.hpp"

#include <algorithm>
#include <optional>
#include <utility>

#include "engine/backup/backup_name.hpp"
#include "engine/fill/fill.hpp"
#include "model/descriptor.hpp"
#include "model/repair_plan.hpp"
#include "store/backup/backup_directory.hpp"

namespace varve::store {

namespace {

using model::Consequence;
using model::RepairFacts;
using model::Way;
using model::WayOptions;

std::uint64_t count_with_code(const std::vector<Consequence>& all, std::string_view code) {
  const auto found = std::ranges::find(all, code, &Consequence::code);
  return found != all.end() ? found->count : 0;
}

// Null unless a restore may keep what no fill can.
const Json* offered_restore(const Json& detail) {
  const Json* const fill = detail.find("fill");
  const Json* const restore = fill != nullptr ? fill->find("restore") : nullptr;
  return restore != nullptr && !restore->is_null() ? restore : nullptr;
}

struct TriedWay {
  Way way;
  RepairFacts facts;
};

TriedWay tried_way(const WayOptions& added, const SalvageReport& report) {
  TriedWay out{{added, report.consequences}, {}};
  for (Consequence& one : out.way.consequences) {
    one.items.clear();
  }
  out.facts = model::facts_of(out.way.consequences);
  // A document's state is in its allocations, and a queue may have jobs from a backup.
  if (const Json* const allocations = report.detail.find("allocations")) {
    out.facts.keeps_nothing = out.facts.keeps_nothing || *allocations->as_uint64() == 0;
  } else {
    out.facts.keeps_nothing =
        report.kept.records == 0 && count_with_code(out.way.consequences, "jobs_recovered") == 0;
  }
  return out;
}

class RepairRanking {
 public:
  RepairRanking(const Format& format, io::FileSystem& files, const SalvageRequest& request,
                const SalvageReport& requested, const DryRun& dry_run)
      : format_(format),
        files_(files),
        request_(request),
        requested_(requested),
        dry_run_(dry_run) {}

  RankedRepairs run() {
    compare_salvages();
    try_unproven_fill();
    RankedRepairs out;
    out.prefers_restore = is_restore_better(out.restore_counts);
    if (ways_.size() > 1) {
      ways_[choice_.index].recommended = choice_.is_recommended;
      out.ways = std::move(ways_);
    }
    return out;
  }

 private:
  void compare_salvages() {
    const TriedWay first = tried_way({}, requested_);
    ways_ = {first.way};
    facts_ = {first.facts};
    for (const WayOptions& added : requested_.other_ways) {
      const auto report = dry_run_(added);
      if (!report) {
        continue;
      }
      const TriedWay tried = tried_way(added, *report);
      const auto is_same = [&tried](const Way& earlier) {
        return std::ranges::equal(earlier.consequences, tried.way.consequences,
                                  [](const Consequence& a, const Consequence& b) {
                                    return a.code == b.code && a.bound == b.bound &&
                                           a.count == b.count;
                                  });
      };
      if (std::ranges::none_of(ways_, is_same)) {
        ways_.push_back(tried.way);
        facts_.push_back(tried.facts);
      }
    }
    choice_ = model::choose_repair(facts_);
  }

  // The records of another history do no harm to a queue that holds its jobs: their runs have
  // really taken place, and nothing else starts unasked. Elsewhere the harm cannot be counted.
  void try_unproven_fill() {
    const std::uint64_t untaken = untaken_records(requested_);
    const bool is_queue = format_.descriptor().job_queue != nullptr;
    const bool is_empty = facts_[choice_.index].keeps_nothing && requested_.set_aside.records == 0;
    // A clean store that is shorter than its copy may have been restored on purpose.
    if (untaken == 0 || requested_.verdict == Verdict::clean || !(is_queue || is_empty)) {
      return;
    }
    WayOptions added = ways_[choice_.index].added;
    added.emplace(model::k_fill_unproven_option, "1");
    if (is_queue && !request_.options.contains("hold")) {
      added.emplace("hold", "1");
    }
    const auto report = dry_run_(added);
    if (!report) {
      return;
    }
    TriedWay tried = tried_way(added, *report);
    tried.facts.wrong.count -= count_with_code(tried.way.consequences, "unproven_fill");
    tried.facts.is_counted = is_queue;
    RepairFacts best = facts_[choice_.index];
    best.lost.count += untaken - std::min(untaken, untaken_records(*report));
    // A schedule that goes back is still better than none at all.
    if (best.keeps_nothing) {
      best.wrong.count += count_with_code(tried.way.consequences, "schedules_go_back");
    }
    if (model::choose_repair(std::vector{best, tried.facts}) == model::RepairChoice{1, true}) {
      choice_ = {ways_.size(), true};
      ways_.push_back(std::move(tried.way));
      facts_.push_back(tried.facts);
      facts_.back().is_counted = true;  // it has been accepted
    }
  }

  // `varve restore` takes only a backup, and refuses one that is damaged.
  bool is_verified_backup(const std::string& copy) const {
    const std::string place = io::split_path(copy).parent;
    return store_in_backup(files_, place) && !place.ends_with(model::k_unverified_suffix);
  }

  bool is_restore_better(std::vector<Consequence>& counts) const {
    const Json* const offer = offered_restore(requested_.detail);
    // Other stores may keep newer data outside their records, such as a checkpoint.
    const bool is_document = requested_.detail.find("damaged_values") != nullptr;
    if (offer == nullptr || !is_document || requested_.verdict != Verdict::damaged ||
        !is_verified_backup(*offer->find("from")->as_text())) {
      return false;
    }
    WayOptions added = ways_[choice_.index].added;
    added.emplace(model::k_compare_restore_option, *offer->find("from")->as_text());
    const auto report = dry_run_(added);
    for (Consequence one : report ? report->consequences : std::vector<Consequence>()) {
      if (one.code == model::k_restore_undoes) {
        one.code = "changes_undone";
        counts.push_back(std::move(one));
      } else if (one.code == model::k_restore_regains) {
        counts.push_back(std::move(one));
      }
    }
    RepairFacts salvage = facts_[choice_.index];
    RepairFacts restore = model::facts_of(model::consequences_in(*offer));
    restore.is_counted = !counts.empty();
    if (restore.is_counted) {
      // The backup shows how large an unknown loss is at least. The restore shares the rest of it.
      const std::uint64_t regained = count_with_code(counts, "entries_regained");
      salvage.lost.count = std::max(salvage.lost.count, regained);
      restore.lost = salvage.lost;
      restore.lost.count += count_with_code(counts, "changes_undone");
      restore.lost.count -= regained;
    }
    return model::choose_repair(std::vector{salvage, restore}).index == 1;
  }

  const Format& format_;
  io::FileSystem& files_;
  const SalvageRequest& request_;
  const SalvageReport& requested_;
  const DryRun& dry_run_;
  std::vector<Way> ways_;           // the requested one first
  std::vector<RepairFacts> facts_;  // of each of them
  model::RepairChoice choice_;
};

}  // namespace

RankedRepairs rank_repairs(const Format& format, io::FileSystem& files,
                           const SalvageRequest& request, const SalvageReport& requested,
                           const DryRun& dry_run) {
  return RepairRanking(format, files, request, requested, dry_run).run();
}

void add_ranking(const RankedRepairs& ranked, Json& detail) {
  model::set_ways(detail, ranked.ways);
  const Json* const offer = offered_restore(detail);
  if (offer == nullptr) {
    return;
  }
  Json restore = *offer;
  for (const Consequence& one : ranked.restore_counts) {
    if (one.count != 0) {
      model::add_consequence(restore, one);
    }
  }
  restore.set("recommended", ranked.prefers_restore);
  Json fill = *detail.find("fill");
  model::remove_member(fill, "restore");
  fill.set("restore", std::move(restore));
  model::remove_member(detail, "fill");
  detail.set("fill", std::move(fill));
}

bool recommends_restore(const SalvageReport& report) {
  const Json* const offer = offered_restore(report.detail);
  const Json* const mark = offer != nullptr ? offer->find("recommended") : nullptr;
  return mark != nullptr && *mark->as_bool();
}

std::uint64_t untaken_records(const SalvageReport& report) {
  std::uint64_t count = 0;
  if (const Json* const fill = report.detail.find("fill")) {
    for (const Json& one : *fill->find("unfilled")->as_array()) {
      count += *one.find("offered")->as_bool() ? *one.find("records")->as_uint64() : 0;
    }
  }
  return count;
}

}  // namespace varve::store
