// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tests/life/life_backups.hpp"

#include <fnmatch.h>

#include <algorithm>
#include <span>

#include "base/bytes.hpp"
#include "model/descriptor.hpp"
#include "model/entries.hpp"
#include "tests/life/exceptions.hpp"
#include "tests/support.hpp"
#include "varve/store.hpp"

namespace varve::test {

namespace {

// The finding that an archive's first segments are gone. It stands for them among the parts.
constexpr const char* k_missing_start = "missing-start";

// The records and what locates them. Each life checks those itself.
constexpr const char* k_data_files[] = {"*seg_*",        "*.tay",    "*CURRENT*",
                                        "*format.json*", "STORE*",   "epochs/*",
                                        "ADOPTION",      "RECOVERY", "segments/*"};
// What a user does not miss.
constexpr const char* k_replaceable_files[] = {
    "*committed_end",
    ".varve-truncations",
    "*.varve-counts",
    "varve-index/*",  // derived from the records
    "*.lock",
    ".varve-reserve",
    ".varve-socket",  // without content
    ".varve-end",
    ".varve-errors",         // never synced
    "*varve-events.jsonl*",  // without it, more backups are kept
    ".varve-*.copy",         // of a file that is judged itself
    "*.tmp",
    "*.tay-*",
    "*.compact-*",  // left by a crash
    "*.varve-stale-*",
    "*lost+found*",
    "*.before-*"};  // or by a repair
// What a writer removes in the course of its work.
constexpr const char* k_transient_files[] = {".varve-held", ".varve-terms", "*first_record",
                                             "consumers/*", "varve-record-rejected.jsonl"};

bool matches_any(std::span<const char* const> patterns, const std::string& name) {
  return std::ranges::any_of(
      patterns, [&](const char* pattern) { return ::fnmatch(pattern, name.c_str(), 0) == 0; });
}

bool is_irreplaceable(const std::string& name) {
  return !name.empty() && !name.ends_with('/') && !matches_any(k_data_files, name) &&
         !matches_any(k_replaceable_files, name);
}

}  // namespace

std::vector<std::string> LifeBackups::all() const {
  std::vector<std::string> found;
  if (const auto home = life_.disk.open_directory(k_directory)) {
    for (const io::DirectoryEntry& entry : must((*home)->list())) {
      if (!entry.name.starts_with('.')) {
        found.push_back(std::string(k_directory) + '/' + entry.name);
      }
    }
  }
  std::ranges::sort(found);
  return found;
}

std::vector<std::string> LifeBackups::verified() const {
  std::vector<std::string> found = all();
  std::erase_if(found, [](const std::string& path) { return path.ends_with(".unverified"); });
  return found;
}

std::optional<std::string> LifeBackups::content_of(const std::string& path) const {
  const auto bytes = life_.disk.get(path);
  return bytes ? std::optional(std::string(base::as_text(*bytes))) : std::nullopt;
}

void LifeBackups::note_loss() {
  for (std::string& backup : all()) {
    before_loss_.insert(std::move(backup));
  }
}

void LifeBackups::note_apparent_loss(const std::string& limit) {
  for (std::string& backup : all()) {
    limit_of_.insert_or_assign(std::move(backup), limit);
  }
}

bool LifeBackups::precedes_loss(const std::string& backup) const {
  if (before_loss_.contains(backup) || !limit_of_.contains(backup)) {
    return before_loss_.contains(backup);
  }
  const std::string& name = limit_of_.at(backup);
  if (name.starts_with(k_known_failure_prefix)) {
    return life_.meet_known_failure(name.substr(k_known_failure_prefix.size()));
  }
  return life_.excuse(name);
}

std::optional<Damage> LifeBackups::watch(const std::string& path,
                                         const std::function<std::optional<Damage>()>& harm) {
  const std::string name = path.substr(std::min(store_.size() + 1, path.size()));
  if (!is_irreplaceable(name)) {
    return harm();
  }
  const std::optional<std::string> before = content_of(path);
  std::optional<Damage> done = harm();
  if (done) {
    life_.note("damage to a side file");
    undamaged_.try_emplace(name, before);
    if (const auto after = content_of(path); after && after != before) {
      spoiled_[name].insert(*after);
    }
  }
  return done;
}

void LifeBackups::note_rewrite() {
  if (std::exchange(seen_damaged_, std::nullopt)) {
    note_apparent_loss("damage that ends without a repair");
  }
}

void LifeBackups::end_damage() {
  const auto now = life_.disk.identity_of(store_);
  if (const auto then = std::exchange(seen_damaged_, std::nullopt);
      then && now && now->same_object(*then)) {
    note_apparent_loss("damage that ends without a repair");
  }
  for (const auto& [name, before] : std::exchange(undamaged_, {})) {
    if (content_of(store_ + '/' + name) != before) {
      note_loss();
    }
  }
  for (std::string& backup : all()) {
    before_repair_.insert(std::move(backup));
  }
}

std::set<std::string> LifeBackups::warned_of(const std::string& store) const {
  const Json report = life_.varve({"verify", "--quick", "--json", store}).json();
  std::set<std::string> parts;
  const auto* const findings = json_at(report, "findings").as_array();
  for (const Json& finding : findings != nullptr ? *findings : Json::Array()) {
    const std::string code = text_at(finding, "code");
    if (text_at(finding, "severity") != "warning" || code == "recorded-gap") {
      continue;
    }
    if (const std::string file = text_at(finding, "file"); is_irreplaceable(file)) {
      parts.insert(file);
    } else if (code == k_missing_start) {
      parts.insert(code);
    }
  }
  return parts;
}

bool LifeBackups::is_intact_in(const std::string& backup, const std::string& part) const {
  if (part != k_missing_start) {
    const auto content = content_of(store_in(backup) + '/' + part);
    const bool lists_nothing = part == "varve-gaps.jsonl" && content == "";
    if (!content || lists_nothing ||
        (spoiled_.contains(part) && spoiled_.at(part).contains(*content))) {
      return false;
    }
  }
  return !warned_of(store_in(backup)).contains(part);
}

std::set<std::string> LifeBackups::lost_parts() const {
  std::set<std::string> parts = warned_of(store_);
  const auto is_lasting_gap = [this](const std::string& line) {
    return line.contains(R"("source":"http)") &&
           std::ranges::none_of(outdated_gaps_,
                                [&line](const auto& id) { return line.contains(id); });
  };
  for (const std::string& backup : verified()) {
    for (const std::string& name : life_.disk.paths(store_in(backup))) {
      if (!is_irreplaceable(name) || matches_any(k_transient_files, name)) {
        continue;
      }
      const auto own = life_.disk.identity_of(store_ + '/' + name);
      // A recorder empties the list of gaps when it has fetched a lost end again.
      const bool may_be_empty =
          name == "varve-gaps.jsonl" &&
          std::ranges::none_of(lines_of(content_of(store_in(backup) + '/' + name).value_or("")),
                               is_lasting_gap);
      const bool is_emptied =
          own && own->size_bytes == 0 && spoiled_.contains(name) && !may_be_empty;
      if (!own || is_emptied) {
        parts.insert(name);
      }
    }
  }
  return parts;
}

bool LifeBackups::has_verified_copy(const std::string& part) const {
  return std::ranges::any_of(verified(),
                             [&](const std::string& backup) { return is_intact_in(backup, part); });
}

void LifeBackups::check_owed_copy(const std::string& part, const Printed& night) const {
  // A list that the recorder itself has emptied is intact, and outdates the earlier ones.
  const auto has_closed_gaps = [&](const std::string& backup) {
    return part == "varve-gaps.jsonl" && content_of(store_in(backup) + '/' + part) == "" &&
           (!spoiled_.contains(part) || !spoiled_.at(part).contains("")) &&
           life_.disk.identity_of(store_ + '/' + part).has_value();
  };
  VARVE_RULE(copy_is_honest,
             has_verified_copy(part) || std::ranges::any_of(verified(), has_closed_gaps),
             "the last intact " + part + " was pruned\n" + night.text());
}

Printed LifeBackups::back_up(bool is_healthy, const Printed::Command& more) {
  const bool has_side_files = !life_.disk.paths(store_).empty();
  std::set<std::string> owed = has_side_files ? lost_parts() : std::set<std::string>();
  std::erase_if(owed, [this](const std::string& part) { return !has_verified_copy(part); });
  if (!owed.empty()) {
    note_loss();
  }
  Printed::Command command{"backup", store_, std::string("--into=") + k_directory,
                           "--keep-last=" + std::to_string(keep_last_)};
  command.insert(command.end(), more.begin(), more.end());
  Printed night = life_.varve(command);
  for (const std::string& part : owed) {
    check_owed_copy(part, night);
  }
  if (night.says("has the last intact")) {
    life_.note("spared part");
  }
  if (const auto store = life_.disk.identity_of(store_);
      store && night.says(".unverified") && night.exit_code != 0) {
    seen_damaged_ = *store;
  }
  if (is_healthy && night.exit_code == 0) {
    check_surplus(night);
  }
  return night;
}

void LifeBackups::check_surplus(const Printed& night) {
  const std::vector<std::string> good = verified();
  const std::vector<std::string> left = all();
  for (const std::string& backup : left) {
    const bool is_due = good.size() >= keep_last_ && backup < good[good.size() - keep_last_];
    const bool is_surplus = is_due || night.says(io::split_path(backup).name + " is kept");
    if (!is_surplus || precedes_loss(backup)) {
      continue;
    }
    // back_up() looks for the intact copy of a damaged part only among the verified backups.
    const auto has_intact = [&](const std::string& part) { return is_intact_in(backup, part); };
    // A recording that has lost refetched rows stays short of its compaction's seq for a while.
    const auto misses_end = [this](const std::string& store) {
      return life_.varve({"verify", "--quick", store}).says("missing-end");
    };
    if (night.says(io::split_path(backup).name + " is kept: it has the last intact") &&
        (std::ranges::any_of(warned_of(store_), has_intact) ||
         (misses_end(store_) && !misses_end(store_in(backup))))) {
      continue;
    }
    break_rule(Rule::trouble_ends,
               backup + " is kept, although the store has lost nothing since\n" + night.text());
  }
  const auto has_gone = [&](const std::string& backup) {
    return !may_precede_loss(backup) && std::ranges::count(left, backup) == 0;
  };
  if (std::erase_if(before_repair_, has_gone) != 0) {
    life_.note("pruning after a repair without a loss");
  }
}

void LifeBackups::check_names() const {
  const model::EntryRules rules = find_format(format_)->descriptor().entries;
  for (const std::string& name : life_.disk.paths(store_)) {
    if (name.ends_with('/')) {
      continue;
    }
    const model::EntryRule* const rule = model::rule_for(rules, name);
    VARVE_RULE(model, rule != nullptr, "the table of entries lacks " + name);
    VARVE_RULE(copy_is_honest, !is_irreplaceable(name) || model::is_worth_keeping(rule->role),
               "the side file " + name + " has no role that protects it");
  }
}

}  // namespace varve::test
