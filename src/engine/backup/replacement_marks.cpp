// SPDX-License-Identifier: MIT OR Apache-2.0
// The note is one line, with "-" for a repair that there was not:
//
//   varve-history-1 BIRTH REPAIR EARLIER-BIRTH EARLIER-REPAIR CRC-32
#include "engine/backup/replacement_marks.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <span>
#include <string_view>
#include <tuple>
#include <vector>

#include "base/bytes.hpp"
#include "base/checksum.hpp"
#include "base/ensure.hpp"
#include "base/whole_number.hpp"
#include "base/words.hpp"
#include "engine/backup/backup_name.hpp"
#include "engine/replace/inner_swap.hpp"
#include "engine/replace/swap_note.hpp"
#include "io/access.hpp"
#include "io/join.hpp"

namespace varve::model {

namespace {

constexpr std::string_view k_history_tag = "varve-history-1";
constexpr std::string_view k_history_suffix = ".varve-history";
constexpr std::string_view k_original_infix = ".before-";  // in NAME.before-VERB-TIME
constexpr std::size_t k_max_history_bytes = 256;

struct HistoryNote {
  std::uint64_t birth = 0;  // of the store that the repair has made
  std::string repair;
  std::uint64_t earlier_birth = 0;
  std::string earlier_repair;
};

std::string with_checksum(std::string_view line) {
  return fmt::format("{} {:08x}\n", line, base::crc32(base::as_bytes(line)));
}

std::string history_beside(const std::string& store) {
  const io::SplitPath split = io::split_path(store);
  return io::join(split.parent, '.' + split.name + std::string(k_history_suffix));
}

std::string history_pending(const std::string& store) {
  const io::SplitPath split = io::split_path(store);
  return history_beside(io::join(split.parent, split.name + ".varve-pending"));
}

std::string history_inside(const std::string& store) {
  return io::join(store, std::string(k_history_suffix));
}

std::optional<HistoryNote> read_history_note(io::FileSystem& files, const std::string& path) {
  const std::vector<std::string> words = read_checked_note(files, path);
  if (words.size() != 5 || words[0] != k_history_tag) {
    return std::nullopt;
  }
  return HistoryNote{base::whole_number<std::uint64_t>(words[1]).value_or(0), words[2],
                     base::whole_number<std::uint64_t>(words[3]).value_or(0),
                     words[4] == "-" ? "" : words[4]};
}

// 0 if it is unknown.
std::uint64_t birth_at(io::FileSystem& files, const std::string& path) {
  const io::SplitPath split = io::split_path(path);
  const auto parent = files.open_directory(split.parent);
  return parent ? io::birth_of(**parent, split.name) : 0;
}

// Nullopt unless the swap that it announces has happened.
std::optional<HistoryNote> fulfilled_pending_note(io::FileSystem& files, const std::string& store) {
  const auto note = read_history_note(files, history_pending(store));
  return note && note->birth == birth_at(files, store) ? note : std::nullopt;
}

Result<void> write_history_note(io::FileSystem& files, const std::string& store,
                                const std::string& path, const HistoryNote& note) {
  VARVE_ENSURE(!note.repair.empty());
  return write_checked_note(
      files, store, path,
      fmt::format("{} {} {} {} {}", k_history_tag, note.birth, note.repair, note.earlier_birth,
                  note.earlier_repair.empty() ? "-" : note.earlier_repair));
}

// The later of the two, since a store may have become a mount point, or have ceased to be one.
std::optional<HistoryNote> history_of_store(io::FileSystem& files, const std::string& store) {
  if (auto pending = fulfilled_pending_note(files, store)) {
    return pending;
  }
  const auto beside = read_history_note(files, history_beside(store));
  const auto inside = read_history_note(files, history_inside(store));
  return inside && (!beside || inside->repair > beside->repair) ? inside : beside;
}

// Empty unless `name` is that of a kept original.
std::string time_of_original(const std::string& name) {
  const std::size_t time = name.find_first_of("0123456789", name.find(k_original_infix));
  return time == std::string::npos || name.ends_with(k_lost_and_found_suffix) ? ""
                                                                              : name.substr(time);
}

HistoryNote note_of_repair(std::uint64_t birth, const std::string& original,
                           const ReplacementMarks& before) {
  std::string time = time_of_original(original);
  // A second repair within one second must sort after the first, but before an original TIME-2.
  if (!time.empty() && before.last_lossless_repair.starts_with(time)) {
    time = before.last_lossless_repair + '+';
  }
  return {birth, time, before.birth, before.last_repair};
}

// Adds the originals in `folder` whose names begin with `prefix`.
Result<void> add_originals(io::FileSystem& files, const std::string& origin,
                           const std::string& folder, const std::string& prefix,
                           ReplacementMarks& marks) {
  const auto directory = files.open_directory(folder);
  const auto entries = directory ? (*directory)->list() : std::unexpected(directory.error());
  if (!entries) {
    const int number = entries.error().system_errno;
    return number == ENOENT || number == ENOTDIR ? Result<void>()
                                                 : std::unexpected(entries.error());
  }
  for (const io::DirectoryEntry& entry : *entries) {
    std::string time = time_of_original(entry.name);
    if (time.empty() || !entry.name.starts_with(prefix)) {
      continue;
    }
    // It may be the original of a part that is repaired by itself, such as a tenant.
    const std::string name = entry.name.substr(0, entry.name.find(k_original_infix));
    if (const auto note = history_of_store(
            files, is_inner_original(entry.name) ? origin : io::join(folder, name));
        note && time <= note->repair) {
      time = note->earlier_repair;
      marks.last_lossless_repair = std::max(marks.last_lossless_repair, note->repair);
    }
    marks.last_repair = std::max(marks.last_repair, time);
  }
  return {};
}

}  // namespace

Result<ReplacementMarks> read_marks(EntryRules rules, io::FileSystem& files,
                                    const std::string& origin) {
  ReplacementMarks marks;
  const io::SplitPath split = io::split_path(origin);
  VARVE_TRY(add_originals(files, origin, split.parent, split.name + std::string(k_original_infix),
                          marks));
  for (const EntryRule& rule : rules) {
    if (rule.scope == EntryRule::folder) {
      VARVE_TRY(add_originals(files, origin, io::join(origin, rule.pattern), "", marks));
    } else if (std::string_view(rule.pattern).contains(k_original_infix)) {
      const std::string folder = io::join(origin, io::split_path(rule.pattern).parent);
      VARVE_TRY(add_originals(files, origin, folder, "", marks));
    }
  }
  marks.birth = birth_at(files, origin);
  // The note outlives the original, which the operator may delete at once.
  if (const auto note = history_of_store(files, origin)) {
    marks.last_lossless_repair = std::max(marks.last_lossless_repair, note->repair);
    marks.birth = marks.birth == note->birth ? note->earlier_birth : marks.birth;
  }
  return marks;
}

bool is_made_by_lossless_repair(io::FileSystem& files, const std::string& store) {
  const auto note = history_of_store(files, store);
  return note && note->birth != 0 && note->birth == birth_at(files, store);
}

Replacements replacements_between(ReplacementMarks then, const ReplacementMarks& now) {
  bool recreated = now.birth != 0 && then.birth != 0 && now.birth != then.birth;
  if (then.created_us) {
    // Names have whole seconds, so a repair in the backup's own second counts as later.
    const std::string time = time_in_name(static_cast<std::int64_t>(*then.created_us) - 1'000'000);
    then.last_repair = then.last_lossless_repair = time;
    recreated = now.birth > *then.created_us;
  }
  return {recreated, now.last_repair > then.last_repair,
          now.last_lossless_repair > then.last_lossless_repair};
}

bool loses_no_record(const SalvageReport& report) {
  // Omitted bytes may be a header or dropped records. But a cut file can look like a torn end,
  // and an entry from a backup may lack later changes.
  const bool omits_bytes = report.missing_bytes() != 0 || report.unknown_records != 0 ||
                           report.absent_bytes != 0 || report.absent_unknown;
  const auto leaves_doubt = [](const Consequence& one) {
    return base::lists_word("end_unfinished entries_from_backup", one.code);
  };
  if (omits_bytes && std::ranges::any_of(report.consequences, leaves_doubt)) {
    return false;
  }
  // Jobs are held only if events of theirs may be lost.
  return std::ranges::all_of(report.consequences, [](const Consequence& one) {
    return one.harm == Consequence::Harm::none || one.harm == Consequence::Harm::changed;
  });
}

Result<void> announce_lossless_repair(io::FileSystem& files, const std::string& store,
                                      const std::string& staged, const std::string& kept,
                                      const ReplacementMarks& before) {
  const std::string original = io::split_path(kept).name;
  const std::uint64_t birth = birth_at(files, staged);
  if (is_inner_original(original) || birth == 0 || birth == birth_at(files, store)) {
    return {};
  }
  return write_history_note(files, store, history_pending(store),
                            note_of_repair(birth, original, before));
}

Result<bool> settle_pending_note(io::FileSystem& files, const std::string& store) {
  const io::SplitPath place = io::split_path(history_pending(store));
  VARVE_ASSIGN(const auto home, files.open_directory(place.parent));
  if (!home->identity_of(place.name)) {
    return false;
  }
  const bool counts = fulfilled_pending_note(files, store).has_value();
  if (counts) {
    VARVE_TRY(home->rename(place.name, *home, io::split_path(history_beside(store)).name));
  } else {
    VARVE_TRY(home->remove_file(place.name));
  }
  VARVE_TRY(home->sync());
  return counts;
}

Result<void> note_lossless_repair(io::FileSystem& files, const std::string& store,
                                  const std::string& kept, const ReplacementMarks& before) {
  const std::string original = io::split_path(kept).name;
  return write_history_note(
      files, store, is_inner_original(original) ? history_inside(store) : history_beside(store),
      note_of_repair(birth_at(files, store), original, before));
}

Result<void> withdraw_lossless_note(io::FileSystem& files, const std::string& store) {
  for (const std::string& path :
       {history_pending(store), history_beside(store), history_inside(store)}) {
    if (read_history_note(files, path)) {
      const io::SplitPath place = io::split_path(path);
      VARVE_ASSIGN(const auto home, files.open_directory(place.parent));
      VARVE_TRY(home->remove_file(place.name));
      VARVE_TRY(home->sync());
    }
  }
  return {};
}

std::vector<std::string> read_checked_note(io::FileSystem& files, const std::string& path) {
  const auto identity = files.identity_of(path);
  if (!identity || identity->type != io::FileType::regular) {
    return {};
  }
  const auto file = files.open_file(path, io::OpenMode::read);
  std::array<std::byte, k_max_history_bytes> bytes{};
  const std::size_t length = file ? (*file)->read_at(bytes, 0).value_or(0) : 0;
  const std::string_view text = base::as_text(std::span(bytes).first(length));
  const std::string_view line = text.substr(0, text.rfind(' '));
  return with_checksum(line) == text ? base::split_words(line) : std::vector<std::string>();
}

Result<void> write_checked_note(io::FileSystem& files, const std::string& store,
                                const std::string& path, const std::string& line) {
  const io::SplitPath split = io::split_path(store);
  VARVE_ASSIGN(const auto parent, files.open_directory(split.parent));
  const io::SplitPath place = io::split_path(path);
  VARVE_ASSIGN(const auto home, files.open_directory(place.parent));
  // It needs no staging name, because a torn note counts as none.
  std::ignore = home->remove_file(place.name);
  VARVE_ASSIGN(const auto file, home->open_file(place.name, io::OpenMode::create_exclusive));
  if (auto access = io::access_of(*parent, split.name)) {
    access->mode &= 0666U;
    io::set_access(*file, *access);  // its reader may run as the store's owner
  }
  VARVE_TRY(file->write_at(base::as_bytes(with_checksum(line)), 0));
  VARVE_TRY(file->sync());
  return home->sync();
}

}  // namespace varve::model
