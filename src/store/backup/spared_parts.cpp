// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/backup/spared_parts.hpp"

#include <algorithm>
#include <cerrno>
#include <optional>
#include <utility>

#include "base/format.hpp"
#include "engine/backup/side_files.hpp"
#include "engine/fill/fill_rules.hpp"
#include "engine/function_sink.hpp"
#include "io/join.hpp"
#include "model/descriptor.hpp"
#include "model/entries.hpp"
#include "model/gap_list.hpp"
#include "model/lost_records.hpp"
#include "store/backup/backup_directory.hpp"

namespace varve::store {

namespace {

// False if either cannot be read, or is too large for a side file.
bool are_equal_side_files(io::FileSystem& files, const std::string& one, const std::string& other) {
  constexpr std::uint64_t k_max_bytes = std::uint64_t{1} << 20;
  const auto content = [&files](const std::string& path) -> std::optional<base::Bytes> {
    const auto file = model::FileBytes::open(files, path);
    if (!file || !file->read || file->size > k_max_bytes) {
      return std::nullopt;
    }
    base::Bytes bytes(file->size);
    return file->read(bytes, 0) ? std::optional(bytes) : std::nullopt;
  };
  const auto first = content(one);
  return first && first == content(other);
}

}  // namespace

Result<std::vector<std::string>> keys_only_in(const Format& format, io::FileSystem& files,
                                              const std::string& earlier,
                                              const std::string& later) {
  std::vector<std::string> keys;
  const model::FormatDescriptor& rules = format.descriptor();
  if (rules.outside_key.file.empty()) {
    return keys;
  }
  VARVE_ASSIGN(const auto root, files.open_directory(earlier));
  VARVE_ASSIGN(const auto entries, model::list_store_entries(*root, rules.entries));
  for (const model::StoreEntry& entry : entries) {
    if (io::split_path(entry.path).name != rules.outside_key.file ||
        model::kind_of(rules.entries, entry.path) != model::EntryKind::metadata) {
      continue;
    }
    const auto present = files.identity_of(io::join(later, entry.path));
    if (present || present.error().system_errno != ENOENT) {
      VARVE_TRY(present);
      continue;
    }
    keys.push_back(entry.path);
  }
  return keys;
}

std::string warning_of_older_key(const Format& format, io::FileSystem& files,
                                 const std::string& restored, std::span<const std::string> older) {
  for (const std::string& copy : older) {
    if (const auto keys = keys_only_in(format, files, copy, restored); keys && !keys->empty()) {
      return base::format(
          "{} has the key {}, which this backup lacks; unless the key is kept elsewhere, repair "
          "the restored store with --backups to put it back",
          copy, keys->front());
    }
  }
  return {};
}

SparedParts::SparedParts(const Format& format, io::FileSystem& files, OpenOptions options,
                         std::string newest)
    : format_(format), files_(files), options_(std::move(options)), newest_(std::move(newest)) {}

void SparedParts::add_damaged_parts(const Finding& finding, Parts& parts) const {
  if (model::shows_damaged_side_file(format_.descriptor().entries, finding)) {
    parts[finding.file] = finding.file;
  } else if (finding.kind == model::k_lost_start_kind || finding.kind == model::k_lost_end_kind) {
    const bool at_start = finding.kind == model::k_lost_start_kind;
    parts[at_start ? "start of the archive" : "end of the archive"] = ".";
    parts["segment next to " + finding.file] = ".";  // in case of a second loss
  }
}

void SparedParts::see_finding(const Finding& finding) { add_damaged_parts(finding, wanted_); }

Result<SparedParts::Parts> SparedParts::damaged_parts(const std::string& copy) const {
  VARVE_ASSIGN(const auto view, open_view(format_, files_, copy, options_));
  Parts parts;
  model::FindingTap findings(nullptr,
                             [&](const Finding& finding) { add_damaged_parts(finding, parts); });
  VerifyRequest quick;
  quick.quick = true;
  VARVE_TRY(view->verify(quick, findings));
  return parts;
}

Result<void> SparedParts::survey_newest() {
  if (const model::IntentRules* const rules = format_.descriptor().intent;
      rules != nullptr && rules->watch_for_loss != nullptr) {
    lost_intent_ = rules->watch_for_loss(files_, newest_);
  }
  // The older copies get the quick check, so only its parts can be compared with theirs.
  if (!is_newest_verified_ || !wanted_.empty()) {
    VARVE_ASSIGN(wanted_, damaged_parts(newest_));
  }
  for (const auto& [part, file] : wanted_) {
    known_.insert(file);
  }
  VARVE_ASSIGN(const auto present, model::list_side_files(format_, files_, newest_));
  for (const auto& [file, found] : present) {
    (found.is_empty_evidence() ? emptied_ : known_).insert(file);
  }
  return {};
}

Result<bool> SparedParts::lists_lost_gap(const std::string& copy) const {
  VARVE_ASSIGN(const auto earlier, open_view(format_, files_, copy, options_));
  VARVE_ASSIGN(const auto later, open_view(format_, files_, newest_, options_));
  VARVE_ASSIGN(const auto gaps, model::list_gaps(*earlier));
  VARVE_ASSIGN(auto listed, model::list_gaps(*later));
  std::erase_if(listed, [](const model::LogGap& gap) { return !gap.recorded; });
  for (const model::LogGap& gap : gaps) {
    // A recorder takes a lost end off the list, and may thus empty it.
    if (gap.recorded && (gap.last || !gap.source.empty()) &&
        std::ranges::count(listed, gap.id(), &model::Gap::id) == 0) {
      VARVE_ASSIGN(const bool applies, model::lacks_records_of(gap, format_, *later));
      if (applies) {
        return true;
      }
    }
  }
  return false;
}

// A store that has lost its key verifies like one whose key is kept elsewhere.
Result<void> SparedParts::find_lost_key(const std::string& copy, BackupFacts& facts) {
  VARVE_ASSIGN(const auto keys, keys_only_in(format_, files_, copy, newest_));
  for (const std::string& key : keys) {
    if (spared_keys_.contains(key)) {
      continue;
    }
    facts.lost_key = key;
    if (facts.verified) {  // otherwise the key itself may be what is damaged
      spared_keys_.insert(key);
    }
  }
  return {};
}

Result<void> SparedParts::add_older(const std::string& copy, BackupFacts& facts) {
  VARVE_TRY(find_lost_key(copy, facts));
  if (!surveyed_) {
    surveyed_ = survey_newest();
  }
  VARVE_TRY(*surveyed_);
  if (lost_intent_ && facts.verified) {
    VARVE_ASSIGN(facts.intact_part, lost_intent_(copy));
    if (!facts.intact_part.empty()) {
      facts.part_is_missing = true;
      lost_intent_ = nullptr;
    }
  }
  VARVE_ASSIGN(const auto present, model::list_side_files(format_, files_, copy));
  for (const auto& [file, found] : present) {
    if (!found.must_remain() || known_.contains(file)) {
      continue;
    }
    VARVE_ASSIGN(const bool is_missing, emptied_.contains(file) ? lists_lost_gap(copy) : true);
    if (is_missing) {
      known_.insert(file);
      wanted_.emplace(file, file);
      missing_.insert(file);
    }
  }
  if (wanted_.empty()) {
    return {};
  }
  VARVE_ASSIGN(const Parts damaged, damaged_parts(copy));
  std::erase_if(wanted_, [&](const Parts::value_type& part) {
    if (!facts.verified && part.second != "." &&
        are_equal_side_files(files_, io::join(copy, part.second), io::join(newest_, part.second))) {
      return false;
    }
    const auto file = present.find(part.second);
    const bool has_it =
        !damaged.contains(part.first) &&
        (part.second == "." || (file != present.end() && !file->second.is_empty_evidence()));
    if (has_it) {
      facts.intact_part = part.first;
      facts.part_is_missing = missing_.contains(part.first);
    }
    return has_it && facts.verified;  // other damage may hide the warning
  });
  facts.part_lists_gaps = !facts.intact_part.empty() && format_.descriptor().repair.lists_gaps &&
                          lists_lost_gap(copy) != false;
  return {};
}

}  // namespace varve::store
