// SPDX-License-Identifier: MIT OR Apache-2.0
#include "engine/backup/side_files.hpp"

#include <algorithm>
#include <cerrno>

#include "engine/function_sink.hpp"
#include "io/join.hpp"
#include "model/cursor.hpp"
#include "model/descriptor.hpp"
#include "model/gap_list.hpp"

namespace varve::model {

namespace {

bool has_side_files_below(EntryRules rules, const std::string& folder) {
  return std::ranges::any_of(rules, [&](const EntryRule& rule) {
    return rule.role != SideRole::none && std::string_view(rule.pattern).starts_with(folder + '/');
  });
}

}  // namespace

Result<std::map<std::string, FoundSideFile>> list_side_files(const Format& format,
                                                             io::FileSystem& files,
                                                             const std::string& path) {
  const EntryRules rules = format.descriptor().entries;
  std::map<std::string, FoundSideFile> out;
  VARVE_ASSIGN(const io::FileIdentity store, files.identity_of(path));
  if (store.type != io::FileType::directory) {
    return out;
  }
  VARVE_ASSIGN(const auto root, files.open_directory(path));
  VARVE_ASSIGN(const auto entries, list_store_entries(*root, rules));
  std::vector<std::string> candidates;
  for (const StoreEntry& entry : entries) {
    if (!entry.is_directory) {
      candidates.push_back(entry.path);
    } else if (has_side_files_below(rules, entry.path)) {
      VARVE_ASSIGN(const auto folder, root->open_directory(entry.path));
      VARVE_ASSIGN(const auto below, folder->list());
      for (const io::DirectoryEntry& one : below) {
        candidates.push_back(io::join(entry.path, one.name));
      }
    }
  }
  for (const std::string& file : candidates) {
    if (const EntryRule* const rule = rule_for(rules, file);
        rule != nullptr && rule->role != SideRole::none) {
      const auto found = files.identity_of(io::join(path, file));
      if (!found && found.error().system_errno == ENOENT) {
        continue;  // a writer has removed it meanwhile
      }
      VARVE_TRY(found);
      out[file] = {rule, found->size_bytes};
    }
  }
  return out;
}

bool shows_damaged_side_file(EntryRules rules, const Finding& finding) {
  const EntryRule* const rule = rule_for(rules, finding.file);
  // A recorded gap is what an intact list says.
  return rule != nullptr && is_worth_keeping(rule->role) && finding.severity != Severity::note &&
         finding.code != k_recorded_gap && !finding.is_newer;
}

Result<std::set<std::string>> damaged_side_files(const Format& format, StoreView& view) {
  std::set<std::string> damaged;
  FindingTap findings(nullptr, [&](const Finding& finding) {
    if (shows_damaged_side_file(format.descriptor().entries, finding)) {
      damaged.insert(finding.file);
    }
  });
  VerifyRequest quick;
  quick.quick = true;
  quick.threads = 1;
  VARVE_TRY(view.verify(quick, findings));
  return damaged;
}

Result<bool> lacks_records_of(const Gap& gap, const Format& format, StoreView& store) {
  // A failover can use the numbers of a source's gap again, so its rows must also be of its time.
  const auto has_row = [&](std::optional<std::uint64_t> first,
                           std::optional<std::uint64_t> last) -> Result<bool> {
    const auto found = cursor_of_first({first, last, {}, {}, {}}, format, store);
    if (!found && found.error().code != ErrorCode::io) {
      return false;
    }
    VARVE_ASSIGN(const std::optional<Cursor> row, found);
    return row && (gap.source.empty() ||
                   (gap.since_us && gap.since_us < row->time_us && row->time_us < gap.until_us));
  };
  if (!gap.first || (!gap.last && !gap.source.empty())) {
    return true;
  }
  VARVE_ASSIGN(const bool has_start, has_row(gap.first, gap.last ? gap.first : std::nullopt));
  if (!has_start || !gap.last) {
    return !has_start;
  }
  VARVE_ASSIGN(const bool has_end, has_row(gap.last, gap.last));
  return !has_end;
}

SideFill fill_of_side_file(const FoundSideFile& copied, const SideFillFacts& facts) {
  const EntryRule& rule = *copied.rule;
  // One that a writer may remove could bring back what was removed on purpose.
  const bool is_needed = facts.in_store == SideCondition::absent
                             ? copied.must_remain()
                             : facts.in_store != SideCondition::intact;
  // An old pause or limit does less harm than none, whatever has become of the records.
  const bool is_own_intent = rule.role == SideRole::intent && facts.has_same_id;
  if (!is_needed || !is_worth_keeping(rule.role) || (is_refuted(facts.kinship) && !is_own_intent)) {
    return SideFill::leave;
  }
  const bool is_related = is_own_intent || facts.kinship == Kinship::continued;
  // A place in another history could skip records. Without a place, the reader only repeats more.
  if (rule.role == SideRole::progress) {
    return is_related ? SideFill::take : SideFill::leave;
  }
  // An older version may lack a hold or a drop, so that jobs run or records return.
  if (rule.lifetime == SideLifetime::removable) {
    return facts.in_store == SideCondition::one_wrong_byte ? SideFill::take : SideFill::unproven;
  }
  return is_related ? SideFill::take : SideFill::unproven;
}

std::string effect_of_older_copy(const EntryRule& rule, const std::string& file) {
  return file + " is that of the copy, so " +
         (rule.role == SideRole::progress ? "its reader repeats the records that it has had since"
                                          : "any later change to it is lost");
}

}  // namespace varve::model
