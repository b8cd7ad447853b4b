// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/admin/salvage_files.hpp"

#include <algorithm>
#include <functional>
#include <iterator>
#include <string>

#include "arena/admin/store_entries.hpp"
#include "arena/codec/generation_name.hpp"
#include "arena/read/findings.hpp"
#include "arena/read/later_generations.hpp"
#include "arena/state/checkpoint.hpp"
#include "base/bytes.hpp"
#include "base/checksum.hpp"
#include "io/publish.hpp"
#include "model/consequences.hpp"
#include "model/effect.hpp"

namespace varve::arena {

namespace {

// The same damage gives the same name. Two copies of a generation that lose other records get other
// numbers, so that a reader of one does not continue in the other.
std::string salvaged_generation_name(const std::string& old_name, const SalvageReport& report) {
  std::string kept = old_name;
  for (const SalvageRange& range : report.ranges) {
    if (range.fate == Fate::kept && range.records != 0) {
      kept.append(" ").append(std::to_string(range.offset));
      kept.append("+").append(std::to_string(range.records));
    }
  }
  const std::uint64_t earliest = first_record_number(renumbered_generation_name(old_name, 0, 0));
  const auto shift = static_cast<std::uint32_t>(base::xxh3_64(base::as_bytes(kept)));
  return renumbered_generation_name(old_name, report.kept.records, earliest + shift);
}

bool keeps_manifest(const StoreMap& map) {
  return map.live && map.manifest && !map.manifest_lost && is_intact(map, k_manifest_name);
}

// Whether the new store gets a manifest or sidecar with the same bytes as this one.
Result<bool> is_kept_manifest(const StoreMap& map, const model::TreeEntry& entry) {
  if (!keeps_manifest(map) || !entry.is_file() ||
      entry.identity.size_bytes > k_max_small_file_bytes) {
    return false;
  }
  std::unique_ptr<io::Directory> parent;
  if (!entry.parent.empty()) {
    auto opened = model::open_directory_below(*map.store, entry.parent);
    if (!opened && is_missing(opened.error())) {
      return true;  // a writer has removed its generation, so there is nothing to save
    }
    VARVE_ASSIGN(parent, std::move(opened));
  }
  VARVE_ASSIGN(const auto kept, read_small_file(*map.live, entry.name));
  VARVE_ASSIGN(const auto text, read_small_file(parent ? *parent : *map.store, entry.name));
  return kept == text;
}

// Whether a new arena would take a file or directory of this name for one of its own.
bool is_name_of_log(std::string_view name) {
  return segment_number(name) || name.starts_with(k_manifest_name) || name == k_pointer_name ||
         name == k_document_checkpoint_name || name.starts_with(k_generation_prefix);
}

// The generations from the newest to the oldest, and the arena directory, which is older than all.
std::vector<std::string> by_age(const StoreMap& map) {
  std::vector<std::string> names;
  for (const Generation& generation : map.generations) {
    names.push_back(generation.name);
  }
  std::ranges::stable_sort(names, std::greater(), generation_time_ns);
  if (map.arena_has_segments) {
    names.emplace_back(k_arena_directory);
  }
  return names;
}

// What CURRENT names but for white space around it, which an editor or a shell leaves there.
std::string named_by_pointer(const StoreMap& map) {
  constexpr std::string_view k_white_space = " \t\r\n";
  const std::size_t begin = map.pointer.find_first_not_of(k_white_space);
  const std::size_t end = map.pointer.find_last_not_of(k_white_space);
  return begin == std::string::npos ? "" : map.pointer.substr(begin, end + 1 - begin);
}

// The generations in the order in which they are tried: a newer one than CURRENT names may be a
// compaction that never ended.
std::vector<std::string> candidates(const StoreMap& map) {
  std::vector<std::string> names = by_age(map);
  std::ranges::stable_sort(names, {}, [&](const std::string& name) {
    return map.arena->identity_of(staged_pointer_name(name)).has_value();  // never published
  });
  const auto named = std::ranges::find(names, named_by_pointer(map));
  if (named != names.end()) {
    std::rotate(names.begin(), named, named + 1);
  }
  return names;
}

// A crash can interrupt the removal of a log's first generation. Without CURRENT, what is left of
// it passes for the log, although a later generation has been published.
bool shows_only_leftovers(const StoreMap& map) {
  if (!map.store_is_arena || map.pointer_present ||
      std::ranges::count(map.findings, "segment-gap", &Finding::code) == 0) {
    return false;
  }
  const auto later = later_generations(*map.arena, k_arena_directory);
  return later && !later->empty();
}

// Says which generation was taken in place of the one that CURRENT should name, and what else is
// there.
Finding choice_finding(const StoreMap& map, const std::vector<std::string>& names,
                       const std::string& taken) {
  std::string others;
  for (const std::string& name : names) {
    others += name == taken ? "" : (others.empty() ? "" : ", ") + name;
  }
  return warning_finding("generation-chosen", map.arena_prefix + std::string(k_pointer_name),
                         "this file names no usable generation: " + taken + " is used" +
                             (others.empty() ? "" : "; --generation selects another: " + others));
}

void state_lost_records(bool may_be_more, SalvageReport& report) {
  const std::uint64_t gone = report.lost.records + report.set_aside.records;
  if (gone != 0 || may_be_more) {
    model::add_consequence(
        report,
        model::consequence_of(
            "records_lost", may_be_more ? model::Bound::at_least : model::Bound::exact, gone,
            "the new log lacks " +
                (gone == 0 ? "an unknown number of records"
                           : (may_be_more ? "at least " : "") + model::count_of(gone, "record"))));
  }
}

// Only the note of the durable end proves that a torn frame was never acknowledged.
void state_unfinished_end(const StoreMap& map, NumberFate numbers, SalvageReport& report) {
  if (numbers.torn && !map.committed_end) {
    model::add_consequence(
        report,
        model::consequence_of(
            "end_unfinished", model::Bound::at_least, 0,
            "the log ends as after a crash, and has no note of its durable end; if something "
            "else shortened it, later records are lost"));
  }
}

}  // namespace

Result<StoreMap> map_for_salvage(io::FileSystem& files, const std::string& path,
                                 const SalvageRequest& request) {
  MapOptions options = MapOptions::of(request.options);
  VARVE_ASSIGN(StoreMap map, map_store(files, path, options));
  const auto holds_a_log = [](const StoreMap& looked_at) {
    return !looked_at.segments.empty() || looked_at.document_checkpoint;
  };
  if ((holds_a_log(map) && !shows_only_leftovers(map)) || !options.generation.empty()) {
    return map;
  }
  const std::vector<std::string> names = candidates(map);
  for (const std::string& candidate : names) {
    options.generation = candidate;
    VARVE_ASSIGN(StoreMap other, map_store(files, path, options));
    // Even without a segment, the name of a generation says which numbers the log has used.
    const bool is_all_that_is_left =
        map.store_is_arena && !map.pointer_present && names.size() == 1;
    if (holds_a_log(other) || is_all_that_is_left) {
      std::ranges::copy_if(
          map.findings, std::back_inserter(other.findings), [](const Finding& finding) {
            return finding.code == k_bad_pointer || finding.code == "segments-missing" ||
                   finding.code == "segment-gap";
          });
      other.findings.push_back(choice_finding(map, names, candidate));
      return other;
    }
  }
  return map;
}

bool is_intact(const StoreMap& map, std::string_view name) {
  return std::ranges::none_of(map.findings, [name](const Finding& finding) {
    return finding.severity == Severity::error &&
           io::split_path(finding.file).name.starts_with(name);
  });
}

Result<void> write_salvaged_manifest(const StoreMap& map, io::Directory& arena) {
  const auto write = [&](std::string_view name, const std::string& text) {
    return io::publish_bytes(arena, name, base::as_bytes(text), io::Replace::no,
                             io::system_environment());
  };
  if (!keeps_manifest(map)) {
    const bool is_log_with_manifest = map.is_bare() && map.arena->identity_of(k_manifest_name);
    if (map.geometry.version <= 1 && !is_log_with_manifest) {
      return {};
    }
    // No manifest may name version 1, but version 2 has the same geometry.
    return write(k_manifest_name,
                 manifest_text({std::max(map.geometry.version, 2U), map.geometry.segment_bytes}));
  }
  for (const std::string_view suffix : {std::string_view(), k_sidecar_suffix}) {
    const std::string name = std::string(k_manifest_name).append(suffix);
    VARVE_ASSIGN(const auto text, read_small_file(*map.live, name));
    if (text) {
      VARVE_TRY(write(name, *text));
    }
  }
  return {};
}

Result<void> renew_key_check(io::FileSystem& files, const StoreMap& map, const std::string& store) {
  if (!map.key_check_damaged || !map.key) {
    return {};
  }
  VARVE_ASSIGN(const base::Bytes check, seal_envelope(*map.key, base::as_bytes(k_key_check_text),
                                                      base::as_bytes(k_key_check_name)));
  VARVE_ASSIGN(const auto directory, files.open_directory(store));
  return io::publish_bytes(*directory, k_key_check_name, check, io::Replace::no,
                           io::system_environment());
}

Result<model::Treatment> salvage_treatment(const StoreMap& map, const model::TreeEntry& entry) {
  using model::Treatment;
  switch (role_of(map, entry)) {
    case EntryRole::lock:
    case EntryRole::first_record:
    case EntryRole::counts:
    case EntryRole::log_directory:
    case EntryRole::segment:
      return Treatment{Treatment::handled};
    case EntryRole::schema:
      return Treatment{map.schema ? Treatment::member : Treatment::aside};
    case EntryRole::key:
      return Treatment{map.key_check_damaged && entry.name == k_key_check_name ? Treatment::aside
                                                                               : Treatment::member};
    case EntryRole::pointer:
      return Treatment{map.pointer == map.live_sub ? Treatment::handled : Treatment::aside};
    case EntryRole::manifest: {
      VARVE_ASSIGN(const bool kept, is_kept_manifest(map, entry));
      return Treatment{kept ? Treatment::handled : Treatment::aside};
    }
    case EntryRole::checkpoint:
      if (entry.path == live_entry(map, entry.name)) {
        return Treatment{Treatment::handled};
      }
      [[fallthrough]];
    case EntryRole::inactive_segment:
      return Treatment{Treatment::leave, "inactive-generation"};
    case EntryRole::cache:
      return Treatment{Treatment::leave, "cache"};
    case EntryRole::temporary:
      return Treatment{Treatment::leave, "temporary"};
    case EntryRole::unknown:
      break;
  }
  // The new log has none of the old generations, and nothing but its own files in its directory.
  const std::string top = entry.path.substr(0, entry.path.find('/'));
  return Treatment{top == k_arena_directory || is_name_of_log(top) ? Treatment::aside
                                                                   : Treatment::foreign};
}

bool settle_numbers(const StoreMap& map, NumberFate numbers, SalvageReport& report) {
  using model::Bound;
  if (!map.store_is_arena) {
    const bool is_damaged = report.verdict == Verdict::damaged;
    state_lost_records(report.absent_unknown || (report.unknown_records != 0 && is_damaged),
                       report);
    state_unfinished_end(map, numbers, report);
    return is_damaged || report.set_aside.records != 0;
  }
  // Of the files around the segments, only the manifest says nothing about which records there are.
  const bool may_lack_files = std::ranges::any_of(map.findings, [](const Finding& finding) {
    return finding.severity == Severity::error && finding.verdict != Verdict::torn &&
           !io::split_path(finding.file).name.starts_with(k_manifest_name);
  });
  // A generation that was never published is older than the log that went on without it.
  const auto published = std::ranges::count_if(by_age(map), [&map](const std::string& name) {
    return !map.arena->identity_of(staged_pointer_name(name));
  });
  const bool may_be_superseded =
      map.pointer != map.live_sub &&
      (published > 1 || map.arena->identity_of(staged_pointer_name(map.live_name)).has_value());
  if (may_be_superseded) {
    model::add_consequence(
        report, model::consequence_of(
                    "other_generation", Bound::at_most, report.kept.records,
                    "the generation that is salvaged may be an older one, which has removed "
                    "records and lacks later ones"));
  }
  const bool moved = numbers.lost || may_lack_files || report.set_aside.records != 0;
  const std::uint64_t gone = report.lost.records + report.set_aside.records;
  const bool may_be_more =
      moved && (report.unknown_records != 0 || (report.absent_unknown && gone == 0) ||
                numbers.uncounted || map.lacks_segments || may_be_superseded);
  state_lost_records(may_be_more, report);
  if (moved) {
    model::add_consequence(
        report,
        model::consequence_of("numbers_change", Bound::exact, report.kept.records,
                              "all records get new numbers, from " +
                                  std::to_string(first_new_number(map, report)) +
                                  "; a reader that continues at an old number gets an error"));
  } else if (report.verdict != Verdict::clean) {
    const std::string next = std::to_string(map.first_number() + report.kept.records);
    model::add_consequence(
        report, model::consequence_of("numbers_stay", Bound::exact, report.kept.records,
                                      "all records keep their numbers" +
                                          (numbers.torn ? "; the number " + next +
                                                              " of the unfinished one is used again"
                                                        : "")));
    state_unfinished_end(map, numbers, report);
  }
  return moved;
}

std::uint64_t first_new_number(const StoreMap& map, const SalvageReport& report) {
  return first_record_number(salvaged_generation_name(map.live_name, report));
}

Result<void> name_salvaged_log(io::FileSystem& files, const StoreMap& map, bool moved,
                               SalvageReport& report, base::Bytes checkpoint,
                               const std::string& path) {
  std::string name = moved ? salvaged_generation_name(map.live_name, report) : map.live_sub;
  if (!checkpoint.empty() && !map.schema) {
    name = map.live_sub;  // to which the checkpoint is bound
  } else if (moved && !checkpoint.empty()) {
    VARVE_ASSIGN(base::Bytes rebound, rebind_checkpoint(checkpoint, map.live_name, name,
                                                        PayloadContext::of(map.schema, map.key)));
    if (rebound.empty()) {
      name = map.live_sub;
    } else {
      checkpoint = std::move(rebound);
    }
  }
  if (name != map.live_sub && !map.schema) {
    report.detail.set("renumbered_from", first_record_number(name));
  }
  if (!moved && map.start.ordinal != 0) {  // the dropped records were left out
    name = numbered_generation_name(map.live_name, map.first_number(), std::nullopt, 0,
                                    generation_time_ns(map.live_name) + 1);
  }
  const auto add_checkpoint = [&](io::Directory& directory) {
    return checkpoint.empty() ? Result<void>()
                              : io::publish_bytes(directory, k_document_checkpoint_name, checkpoint,
                                                  io::Replace::no, io::system_environment());
  };
  VARVE_ASSIGN(auto arena, files.open_directory(path));
  if (salvage_nests_log(map)) {
    VARVE_ASSIGN(arena, arena->open_directory(k_arena_directory));
  }
  if (name.empty()) {
    return add_checkpoint(*arena);
  }
  VARVE_ASSIGN(const auto entries, arena->list());
  VARVE_TRY(arena->make_directory(name, 0700));
  VARVE_ASSIGN(const auto generation, arena->open_directory(name));
  VARVE_TRY(write_salvaged_manifest(map, *generation));
  VARVE_TRY(add_checkpoint(*generation));
  for (const io::DirectoryEntry& entry : entries) {
    if (segment_number(entry.name)) {
      VARVE_TRY(arena->rename(entry.name, *generation, entry.name));
    }
  }
  VARVE_TRY(generation->sync());
  return io::publish_bytes(*arena, k_pointer_name, base::as_bytes(name), io::Replace::no,
                           io::system_environment());
}

}  // namespace varve::arena
