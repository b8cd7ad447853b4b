// SPDX-License-Identifier: MIT OR Apache-2.0
#include "engine/replace/event_journal.hpp"

#include <simdjson.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <optional>
#include <ranges>
#include <tuple>
#include <utility>

#include "base/bytes.hpp"
#include "base/checksum.hpp"
#include "base/ensure.hpp"
#include "base/format.hpp"
#include "base/json/json_parsed.hpp"
#include "base/note_text.hpp"
#include "engine/replace/legacy_notes.hpp"
#include "io/access.hpp"
#include "io/join.hpp"
#include "io/small_file.hpp"
#include "io/take_after.hpp"
#include "varve/json.hpp"

namespace varve::model {

namespace {

constexpr std::string_view k_journal_name = "varve-events.jsonl";
constexpr std::string_view k_pending_suffix = ".new";
// A backup from before a forgotten event only counts as one from before an unrecorded change.
constexpr std::size_t k_max_events = 64;
constexpr std::uint64_t k_max_journal_bytes = std::uint64_t{4} << 20;

constexpr std::array<std::string_view, 3> k_event_kinds = {"salvage", "restore", "rollback"};
constexpr std::array<std::string_view, 3> k_event_losses = {"none", "after_base", "unknown"};

std::string line_of_event(const StoreEvent& event) {
  Json line = Json::object();
  line.set("id", event.id)
      .set("kind", k_event_kinds.at(std::to_underlying(event.kind)))
      .set("loss", k_event_losses.at(std::to_underlying(event.loss)))
      .set("time_us", event.time_us)
      .set("birth", event.birth)
      .set("earlier_birth", event.earlier_birth)
      .set("base", event.base)
      .set("base_us", event.base_us)
      .set("considered", Json::Array(event.considered.begin(), event.considered.end()))
      .set("considers_all", event.considers_all)
      .set("end", event.end);
  return base::with_checksum(line.text());
}

std::optional<StoreEvent> event_of_line(std::string_view line) {
  if (base::checksum_of_note(line) != base::NoteChecksum::matches) {
    return std::nullopt;
  }
  simdjson::dom::parser parser;
  simdjson::dom::object object;
  if (base::parsed(parser.parse(base::padded_json(line)).get(object)) != simdjson::SUCCESS) {
    return std::nullopt;
  }
  const auto read = [&object](const char* key, auto& to) {
    return object[key].get(to) == simdjson::SUCCESS;
  };
  StoreEvent event;
  std::string_view id;
  std::string_view kind;
  std::string_view loss;
  simdjson::dom::array considered;
  if (!read("id", id) || !read("kind", kind) || !read("loss", loss) ||
      !read("time_us", event.time_us) || !read("birth", event.birth) ||
      !read("earlier_birth", event.earlier_birth) || !read("base", event.base) ||
      !read("base_us", event.base_us) || !read("considered", considered) ||
      !read("considers_all", event.considers_all) || !read("end", event.end)) {
    return std::nullopt;
  }
  for (const simdjson::dom::element backup : considered) {
    if (backup.get(event.considered.emplace_back()) != simdjson::SUCCESS) {
      return std::nullopt;
    }
  }
  event.id = id;
  event.kind = base::value_named(k_event_kinds, kind, StoreEvent::Kind::salvage);
  event.loss = base::value_named(k_event_losses, loss, StoreEvent::Loss::unknown);
  return event;
}

std::string journal_beside(const std::string& store) {
  const io::SplitPath place = io::split_path(store);
  return io::join(place.parent, base::format(".{}.{}", place.name, k_journal_name));
}

std::string pending_journal(const std::string& store) {
  return journal_beside(store).append(k_pending_suffix);
}

// Nullopt if there is no such file.
Result<std::optional<ParsedJournal>> read_journal_file(io::FileSystem& files,
                                                       const std::string& path) {
  VARVE_ASSIGN(const auto text, read_small_note(files, path, k_max_journal_bytes));
  if (!text) {
    return std::nullopt;
  }
  ParsedJournal journal = parse_journal(*text);
  journal.is_damaged = journal.is_damaged || journal.events.empty();
  return journal;
}

// Nullopt unless the swap that it announces has happened.
Result<std::optional<ParsedJournal>> fulfilled_journal(io::FileSystem& files,
                                                       const std::string& store,
                                                       std::uint64_t birth) {
  VARVE_ASSIGN(auto journal, read_journal_file(files, pending_journal(store)));
  if (!journal || journal->is_damaged || birth == 0 || journal->events.back().birth != birth) {
    return std::nullopt;
  }
  return journal;
}

Result<void> read_events(io::FileSystem& files, const std::string& store, StoreHistory& history) {
  std::string path = io::join(store, k_journal_name);
  VARVE_ASSIGN(auto journal, read_journal_file(files, path));
  if (!journal) {
    VARVE_ASSIGN(journal, fulfilled_journal(files, store, history.birth));
  }
  if (!journal) {
    path = journal_beside(store);
    VARVE_ASSIGN(journal, read_journal_file(files, path));
  }
  if (journal) {
    history.events = std::move(journal->events);
    history.damaged_journal = journal->is_damaged ? path : "";
  }
  if (!history.damaged_journal.empty() && path != journal_beside(store)) {
    VARVE_ASSIGN(auto copy, read_journal_file(files, journal_beside(store)));
    if (copy && copy->events.size() > history.events.size() &&
        copy->events.back().birth == history.birth) {
      history.events = std::move(copy->events);
    }
  }
  // An original that was put back has undone the event that replaced it, and all later ones.
  const auto is_undone = [birth = history.birth](const StoreEvent& event) {
    return birth != 0 && event.earlier_birth == birth && event.birth != birth;
  };
  history.events.erase(std::ranges::find_if(history.events, is_undone), history.events.end());
  return {};
}

// The file gets the owner and mode of the file `like`, because its reader may run as the store's
// owner.
Result<void> write_journal_file(io::FileSystem& files, const std::string& path,
                                std::string_view text, const std::string& like) {
  const io::SplitPath place = io::split_path(path);
  VARVE_ASSIGN(const auto home, files.open_directory(place.parent));
  VARVE_TRY(io::remove_if_present(*home, place.name));
  VARVE_ASSIGN(const auto file, home->open_file(place.name, io::OpenMode::create_exclusive));
  VARVE_ASSIGN(const auto folder, files.open_directory(io::split_path(like).parent));
  VARVE_TRY(io::take_after(*file, *folder, io::split_path(like).name, io::MadeFor::reading));
  VARVE_TRY(file->write_at(base::as_bytes(text), 0));
  VARVE_TRY(file->sync());
  return home->sync();
}

Result<void> settle_pending_journal(io::FileSystem& files, const std::string& store,
                                    bool has_swapped) {
  const io::SplitPath place = io::split_path(pending_journal(store));
  VARVE_ASSIGN(const auto home, files.open_directory(place.parent));
  if (!home->identity_of(place.name)) {
    return {};
  }
  if (!has_swapped) {
    VARVE_ASSIGN(const std::uint64_t birth, birth_at(files, store));
    VARVE_ASSIGN(const auto journal, fulfilled_journal(files, store, birth));
    has_swapped = journal.has_value();
  }
  VARVE_TRY(has_swapped
                ? home->rename(place.name, *home, io::split_path(journal_beside(store)).name)
                : home->remove_file(place.name));
  return home->sync();
}

}  // namespace

Result<std::uint64_t> birth_at(io::FileSystem& files, const std::string& path) {
  const io::SplitPath place = io::split_path(path);
  const auto parent = files.open_directory(place.parent);
  if (!parent && is_absent_or_private(parent.error())) {
    return 0;
  }
  VARVE_TRY(parent);
  return io::birth_of(**parent, place.name);
}

std::string journal_text(std::span<const StoreEvent> events) {
  std::string text;
  for (const StoreEvent& event : events.last(std::min(events.size(), k_max_events))) {
    text += line_of_event(event);
  }
  return text;
}

ParsedJournal parse_journal(std::string_view text) {
  ParsedJournal out;
  while (!text.empty()) {
    const std::string_view line = text.substr(0, text.find('\n'));
    text.remove_prefix(std::min(text.size(), line.size() + 1));
    if (auto event = event_of_line(line)) {
      out.events.push_back(*std::move(event));
    } else {
      out.is_damaged = true;
    }
  }
  return out;
}

Result<StoreHistory> read_history(EntryRules rules, io::FileSystem& files,
                                  const std::string& store) {
  StoreHistory history;
  VARVE_ASSIGN(history.birth, birth_at(files, store));
  VARVE_TRY(read_events(files, store, history));
  VARVE_TRY(add_legacy_events(rules, files, store, history.events));
  for (const EntryRule& rule : rules) {
    if (rule.scope != EntryRule::folder) {
      continue;
    }
    VARVE_ASSIGN(const auto names, names_in_folder(files, io::join(store, rule.pattern)));
    for (const std::string& name : names) {
      const std::string entry = io::join(rule.pattern, name);
      if (const EntryRule* const below = rule_for(rules, entry);
          below != nullptr && below->scope == EntryRule::store && !name.starts_with('.') &&
          !name.contains(".before-")) {
        VARVE_ASSIGN(history.tenants.emplace_back(),
                     read_history(rules, files, io::join(store, entry)));
        history.tenants.back().entry = entry;
      }
    }
  }
  return history;
}

Result<void> stage_journal(io::FileSystem& files, const std::string& staged,
                           const std::string& store, bool keeps_directory,
                           std::vector<StoreEvent> events) {
  VARVE_ENSURE(!events.empty());
  VARVE_ASSIGN(events.back().birth, birth_at(files, keeps_directory ? store : staged));
  events.back().id = base::format("{:016x}", base::xxh3_64(base::as_bytes(journal_text(events))));
  const std::string text = journal_text(events);
  VARVE_ASSIGN(const io::FileIdentity made, files.identity_of(staged));
  std::string like = staged;
  if (made.type == io::FileType::directory) {
    // Not a key or a lock, if there is another file: those may be private.
    VARVE_ASSIGN(const auto root, files.open_directory(staged));
    VARVE_ASSIGN(const auto entries, root->list());
    const auto widest = std::ranges::max_element(entries, {}, [](const io::DirectoryEntry& one) {
      return one.identity.type == io::FileType::regular ? one.identity.mode & 0444U : 0;
    });
    like = io::join(staged, widest != entries.end() ? widest->name : k_journal_name);
    VARVE_TRY(write_journal_file(files, io::join(staged, k_journal_name), text, like));
  }
  if (keeps_directory) {
    return {};
  }
  VARVE_TRY(settle_pending_journal(files, store, false));  // of a swap that was killed
  return write_journal_file(files, pending_journal(store), text, like);
}

void settle_journal(io::FileSystem& files, const std::string& store, bool has_swapped) {
  std::ignore = settle_pending_journal(files, store, has_swapped);
}

}  // namespace varve::model
