// SPDX-License-Identifier: MIT OR Apache-2.0
// Each note is one line, with "-" for a TIME that there was not:
//
//   varve-history-1 BIRTH TIME EARLIER-BIRTH LOSSY-TIME CRC-32
//   varve-placed-1 BIRTH LOSSY-TIME [REVIEW] CRC-32
#include "engine/replace/legacy_notes.hpp"

#include <fnmatch.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <string_view>
#include <utility>

#include "base/bytes.hpp"
#include "base/checksum.hpp"
#include "base/format.hpp"
#include "base/reasons.hpp"
#include "base/whole_number.hpp"
#include "base/words.hpp"
#include "engine/files/inner_swap.hpp"
#include "engine/fill/overlay.hpp"
#include "io/join.hpp"
#include "io/small_file.hpp"

namespace varve::model {

namespace {

constexpr std::uint64_t k_max_legacy_note_bytes = 256;
constexpr std::int64_t k_us_per_second = 1'000'000;

// The last microsecond of a TIME such as 20260704T033000Z; 0 for any other text.
std::int64_t end_of_second(const std::string& time) {
  if (::fnmatch("????????T??????Z*", time.c_str(), 0) != 0) {
    return 0;
  }
  const auto day = base::whole_number<unsigned>(time.substr(0, 8));
  const auto clock = base::whole_number<unsigned>(time.substr(9, 6));
  if (!day || !clock) {
    return 0;
  }
  using namespace std::chrono;
  const sys_days date =
      year(static_cast<int>(*day / 10000)) / month(*day / 100 % 100) / static_cast<int>(*day % 100);
  const auto end =
      date + hours(*clock / 10000) + minutes(*clock / 100 % 100) + seconds(*clock % 100 + 1);
  return end.time_since_epoch().count() * k_us_per_second - 1;
}

// Its TIME is its id, which the catalogues of release 0.6 name too.
StoreEvent event_at(const std::string& time, StoreEvent::Loss loss) {
  return {.id = time, .loss = loss, .time_us = end_of_second(time)};
}

// Empty unless the note is intact and has this tag.
Result<std::vector<std::string>> words_of_note(io::FileSystem& files, const std::string& path,
                                               std::string_view tag, std::size_t min_words) {
  VARVE_ASSIGN(const auto note, read_small_note(files, path, k_max_legacy_note_bytes));
  const std::string text = note.value_or("");
  const std::string line = text.substr(0, text.rfind(' '));
  std::vector<std::string> words = base::split_words(line);
  if (base::format("{} {:08x}\n", line, base::crc32(base::as_bytes(line))) != text ||
      words.size() < min_words || words.front() != tag) {
    words.clear();
  }
  return words;
}

Result<void> add_originals(io::FileSystem& files, const std::string& folder,
                           const std::string& stem, std::vector<StoreEvent>& events) {
  VARVE_ASSIGN(const auto names, names_in_folder(files, folder));
  for (const std::string& name : names) {
    for (const std::string_view verb : {"salvage", "restore"}) {
      const std::string prefix = base::format("{}.before-{}-", stem, verb);
      const std::string time = name.starts_with(prefix) ? name.substr(prefix.size()) : "";
      const std::string count = time.substr(time.find('Z') + 1);  // of a second one: -2
      if (end_of_second(time) != 0 &&
          (count.empty() || (count[0] == '-' && base::whole_number<unsigned>(count.substr(1))))) {
        events.push_back(event_at(time, StoreEvent::Loss::unknown));
        events.back().considers_all = verb == "restore";
      }
    }
  }
  return {};
}

// `hidden` is the start of the paths of the notes next to the store.
Result<void> add_lossless_salvage(io::FileSystem& files, const std::string& store,
                                  const std::string& hidden, std::vector<StoreEvent>& events) {
  std::vector<std::string> latest;
  for (const std::string& path : {hidden + ".varve-history", io::join(store, ".varve-history")}) {
    VARVE_ASSIGN(auto words, words_of_note(files, path, "varve-history-1", 5));
    if (!words.empty() && (latest.empty() || words[2] > latest[2])) {
      latest = std::move(words);
    }
  }
  if (!latest.empty()) {
    // The note also stands for all salvages since the last one with a loss.
    std::erase_if(events,
                  [&](const StoreEvent& one) { return one.id > latest[4] && one.id <= latest[2]; });
    StoreEvent& event = events.emplace_back(event_at(latest[2], StoreEvent::Loss::none));
    event.birth = base::whole_number<std::uint64_t>(latest[1]).value_or(0);
    event.earlier_birth = base::whole_number<std::uint64_t>(latest[3]).value_or(0);
  }
  return {};
}

// `events` are sorted.
Result<void> add_acceptance(io::FileSystem& files, const std::string& path,
                            std::vector<StoreEvent>& events) {
  VARVE_ASSIGN(const auto words, words_of_note(files, path, "varve-placed-1", 3));
  if (words.empty()) {
    return {};
  }
  VARVE_ASSIGN(const io::FileIdentity note, files.identity_of(path));
  const StoreEvent accepted{.id = "placed-" + words[1] + '-' + words[2],
                            .time_us = note.modified_ns / 1000,
                            .birth = base::whole_number<std::uint64_t>(words[1]).value_or(0),
                            .considers_all = true};
  // Within one second, only the note's own words show which came first.
  const auto is_later = [&](const StoreEvent& one) {
    return one.id > words[2] && one.time_us > accepted.time_us && one.birth != accepted.birth;
  };
  events.insert(std::ranges::find_if(events, is_later), accepted);
  return {};
}

}  // namespace

Result<void> add_legacy_events(EntryRules rules, io::FileSystem& files, const std::string& store,
                               std::vector<StoreEvent>& events) {
  const io::SplitPath place = io::split_path(store);
  const std::string hidden = io::join(place.parent, '.' + place.name);
  std::vector<StoreEvent> found;
  VARVE_TRY(add_originals(files, place.parent, place.name, found));
  if (!rules.empty()) {
    VARVE_TRY(add_originals(files, io::join(store, shelf_of(rules)),
                            std::string(k_inner_original_stem), found));
  }
  VARVE_TRY(add_lossless_salvage(files, store, hidden, found));
  std::ranges::sort(found, {}, &StoreEvent::id);
  VARVE_TRY(add_acceptance(files, hidden + ".varve-placed.varve-history", found));
  // The journal's own events have left originals too.
  const std::int64_t known_us =
      events.empty() ? INT64_MIN : std::ranges::max(events, {}, &StoreEvent::time_us).time_us;
  for (StoreEvent& event : found) {
    if (event.time_us / k_us_per_second > known_us / k_us_per_second) {
      events.push_back(std::move(event));
    }
  }
  return {};
}

std::vector<StoreEvent> events_of_marks(std::uint64_t birth, const std::string& lossy_time,
                                        const std::string& lossless_time) {
  std::vector<StoreEvent> events = {event_at(lossy_time, StoreEvent::Loss::unknown),
                                    event_at(lossless_time, StoreEvent::Loss::none)};
  events.back().birth = events.back().earlier_birth = birth;
  std::erase_if(events, [](const StoreEvent& event) { return event.id.empty(); });
  std::ranges::sort(events, {}, &StoreEvent::id);
  return events;
}

bool is_absent_or_private(const Error& error) {
  const int number = error.system_errno;
  return number == ENOENT || number == ENOTDIR || number == EISDIR || number == EACCES ||
         number == ENAMETOOLONG || error.reason == reasons::k_file_type;
}

Result<std::optional<std::string>> read_small_note(io::FileSystem& files, const std::string& path,
                                                   std::uint64_t max_bytes) {
  const auto file = files.open_file(path, io::OpenMode::read);
  if (!file && file.error().system_errno == EACCES && files.identity_of(path)) {
    return std::string();
  }
  if (!file && is_absent_or_private(file.error())) {
    return std::nullopt;
  }
  VARVE_TRY(file);
  auto text = io::read_up_to(**file, max_bytes);
  if (!text && is_unreadable(text.error())) {
    return std::string();
  }
  VARVE_TRY(text);
  return *std::move(text);
}

Result<std::vector<std::string>> names_in_folder(io::FileSystem& files, const std::string& path) {
  const auto folder = files.open_directory(path);
  const auto entries = folder ? (*folder)->list() : std::unexpected(folder.error());
  std::vector<std::string> names;
  if (!entries && is_absent_or_private(entries.error())) {
    return names;
  }
  VARVE_TRY(entries);
  for (const io::DirectoryEntry& entry : *entries) {
    names.push_back(entry.name);
  }
  std::ranges::sort(names);
  return names;
}

}  // namespace varve::model
