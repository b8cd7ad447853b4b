// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/log/consumer_place.hpp"

#include <algorithm>
#include <cerrno>

#include "arena/codec/generation_name.hpp"
#include "arena/log/durable.hpp"
#include "arena/log/finished_end.hpp"
#include "arena/log/position.hpp"
#include "arena/read/findings.hpp"
#include "arena/read/walker.hpp"
#include "base/format.hpp"
#include "base/reasons.hpp"
#include "base/shell_word.hpp"
#include "engine/files/pinning_view.hpp"
#include "io/join.hpp"
#include "model/consequences.hpp"
#include "model/effect.hpp"
#include "model/lost_consumer.hpp"
#include "model/repair_advice.hpp"

namespace varve::arena {

namespace {

std::unexpected<Error> unusable_place(const PlaceFile& file, const std::string& path,
                                      std::string_view why) {
  return fail(
      ErrorCode::damaged, k_consumer_place,
      base::format("consumer {0} cannot continue, because {1}; if the log itself is damaged, "
                   "run `varve repair {2}` first, and otherwise run `varve recover "
                   "--rewind-consumer={0} {2}` to continue at the log's first record",
                   file.name, why, base::shell_word(path)),
      io::join(path, file.path()));
}

// What is stored as this record: a frame, something invalid, or the end of the log.
Result<UnitCheck> unit_of_record(const NumberedLog& log, std::uint64_t number) {
  UnitCheck unit;
  const std::uint64_t ordinal = number - log.run.first_number;
  auto sought = log.seek(RecordIndex::at_ordinal(ordinal));
  if (!sought && sought.error().code == ErrorCode::damaged) {
    unit.kind = UnitKind::invalid;
    return unit;
  }
  if (!sought && sought.error().reason == reasons::k_number_ahead) {
    return unit;
  }
  VARVE_ASSIGN(const RecordMark mark, std::move(sought));
  // A mark may be at the end of the segment before its record.
  for (LogPlace at = mark.place;; at = {at.segment + 1, 0}) {
    const bool is_last = at.segment >= log.run.last_segment;
    VARVE_ASSIGN(const auto image, log.run.open(at.segment));
    base::Buffer data;
    base::Buffer room;
    VARVE_ASSIGN(unit, check_at(*image, at.offset, data, room));
    if (unit.kind == UnitKind::frame && mark.ordinal != ordinal) {
      unit.kind = UnitKind::marker;  // it was appended after the count had reached the end
    }
    if (is_last || unit.kind == UnitKind::frame || unit.kind == UnitKind::invalid) {
      unit.payload = {};
      return unit;
    }
  }
}

// Only the writer lowers a place, and it must not use numbers again unless it could.
Result<void> require_readable(const PlaceFile& file, const std::string& path) {
  if (file.failure && file.failure->system_errno == EACCES) {  // a rewind would not help
    return fail(ErrorCode::damaged, k_consumer_place,
                base::format("this user may not read the place of consumer {}; give the log's "
                             "writer and the consumer read and write access to that file",
                             file.name),
                io::join(path, file.path()));
  }
  return file.failure ? unusable_place(file, path, "of this error: " + file.failure->text())
                      : Result<void>();
}

// `log` is that of `map`. It ends before an unfinished batch.
Result<RecordMark> end_mark(const StoreMap& map, const NumberedLog& log) {
  const std::uint32_t last = log.run.last_segment;
  VARVE_ASSIGN(const LogPlace finished, FinishedEnd().advance(map, {last + 1, 0}));
  return log.seek(RecordIndex::at_place(std::min(finished, {last, UINT64_MAX})));
}

// How many records the log has from `number` on; 0 if they cannot be counted.
std::uint64_t records_from(const StoreMap& map, const NumberedLog& log, std::uint64_t number) {
  const auto end = end_mark(map, log);
  return end ? std::max(log.run.first_number + end->ordinal, number) - number : 0;
}

Result<SavedPlace> find_durable_end(const StoreMap& map) {
  const NumberedLog log = NumberedLog::of(map);
  VARVE_ASSIGN(const RecordMark end, end_mark(map, log));
  SavedPlace place;
  place.number = log.run.first_number + end.ordinal;
  place.truncations = truncations_of(log.generation).count();
  // Only headers were counted, so the last frame may be unfinished. Its number is then still to
  // come.
  if (place.number > log.first_number) {
    VARVE_ASSIGN(const UnitCheck last, unit_of_record(log, place.number - 1));
    if (last.kind == UnitKind::frame) {
      place.crc_before = last.header.crc32;
    } else {
      --place.number;
    }
  }
  VARVE_TRY(make_generation_durable(map));
  VARVE_TRY(make_durable(map, end.place));
  return place;
}

// The file of an existing consumer of a bare log.
Result<PlaceFile> named_place(const StoreMap& map, const std::string& name) {
  VARVE_TRY(require_bare_log(map));
  VARVE_ASSIGN(const auto places, read_places(*map.arena));
  const auto file = std::ranges::find(places, name, &PlaceFile::name);
  if (file == places.end()) {
    return fail(ErrorCode::invalid_argument, "consumer-name",
                "the log has no consumer of this name; `varve info` lists them", map.path);
  }
  return *file;
}

Result<WriteReport> rewind_consumer(const StoreMap& map, const std::string& name, bool dry_run) {
  VARVE_ASSIGN(const PlaceFile file, named_place(map, name));
  if (!dry_run) {
    VARVE_TRY(lock_place(*map.arena, name, PlaceUse::rewind));
  }
  WriteReport report;
  report.dry_run = dry_run;
  report.actions.push_back(
      {file.path(), base::format("rewind to record {}", map.first_number()), 0, 0});
  const NumberedLog log = NumberedLog::of(map);
  if (const std::uint64_t count = records_from(map, log, log.first_number); count != 0) {
    model::add_consequence(
        report.detail,
        model::consequence_of("records_repeat", model::Bound::at_most, count,
                              "the consumer repeats up to " + model::count_of(count, "record")));
  }
  return report;
}

// The consumer has taken every record before the place that a backup has saved. A truncation since
// then lowers that place as it lowers any other, and the CRC exposes another history.
Result<model::PlaceFromBackup> register_lost_consumer(const StoreMap& map, const std::string& name,
                                                      const io::Directory& backup, bool dry_run) {
  VARVE_TRY(require_bare_log(map));
  VARVE_ASSIGN(const auto places, read_places(backup));
  const NumberedLog log = NumberedLog::of(map);
  model::PlaceFromBackup out;
  SavedPlace initial;
  const auto older = std::ranges::find(places, name, &PlaceFile::name);
  const std::uint64_t truncations = truncations_of(log.generation).count();
  // The generation's name is only sure to have the last truncation, and the fence is lost.
  if (older != places.end() && older->is_valid() && truncations <= older->saved->truncations + 1) {
    const auto place = judge_place(*older, log);
    if (!place && place.error().reason != k_consumer_place) {
      return std::unexpected(place.error());
    }
    if (place && place->is_verified) {
      initial.number = place->number;
      initial.crc_before = place->crc_before;
      initial.truncations = truncations;
      out.saved = older->number_in(log.generation);
    }
  }
  out.number = std::max(initial.number, log.first_number);
  if (!dry_run) {
    VARVE_TRY(make_generation_durable(map));
    VARVE_TRY(lock_place(*map.arena, name, PlaceUse::resume, initial));
    // It has missed nothing, so no later drop may make it look like one that has registered late.
    if (const auto time_ns = registration_time_ns(backup, name);
        time_ns && older != places.end() &&
        older->has_all_untaken(log.generation, log.first_number)) {
      VARVE_TRY(set_registration_time(*map.arena, name, *time_ns));
    }
  }
  return out;
}

Result<WriteReport> remove_consumer(const StoreMap& map, const std::string& name, bool dry_run) {
  VARVE_ASSIGN(const PlaceFile file, named_place(map, name));
  VARVE_TRY(require_idle_consumer(*map.arena, name));
  WriteReport report;
  report.dry_run = dry_run;
  report.actions.push_back({file.path(), "remove the consumer", 0, 0});
  const NumberedLog log = NumberedLog::of(map);
  const auto place = judge_place(file, log);
  if (const std::uint64_t count = records_from(map, log, place ? place->number : log.first_number);
      count != 0) {
    model::add_consequence(
        report.detail,
        model::consequence_of(
            "records_not_taken", place ? model::Bound::exact : model::Bound::at_most, count,
            base::format("the log no longer keeps {}{} that the consumer has not taken",
                         place ? "" : "up to ", model::count_of(count, "record"))));
  }
  if (!dry_run) {
    VARVE_ASSIGN(const auto locked, lock_place(*map.arena, name, PlaceUse::remove));
    VARVE_TRY(remove_place(*map.arena, name));
  }
  return report;
}

// The number that the writer will give the record at `end`, which follows `last_frames` in the last
// segment. ErrorCode::damaged with the reason k_recovery_refused if the writer will have none.
Result<std::uint64_t> number_at_end(const NumberedLog& log, LogPlace end,
                                    std::uint64_t last_frames) {
  const LogPlace last{end.segment, 0};
  if (const auto start = log.seek(RecordIndex::at_place(last)); start && start->place == last) {
    return log.run.first_number + start->ordinal + last_frames;
  }
  // A lazy drop may have noted a place in the last segment, from which the count can begin.
  const auto mark = log.seek(RecordIndex::at_place(end));
  if (mark && mark->place == end) {
    return log.run.first_number + mark->ordinal;
  }
  if (!mark && mark.error().code != ErrorCode::damaged) {
    return std::unexpected(mark.error());
  }
  return fail(ErrorCode::damaged, k_recovery_refused,
              "the log's end needs recovery, but earlier damage hides its record number, so the "
              "consumers could not keep their places; run `" +
                  model::repair_command(log.path) + '`',
              log.path);
}

Result<ConsumerSurvey> survey_places(const std::vector<PlaceFile>& places, const StoreMap& map) {
  ConsumerSurvey out;
  const NumberedLog log = NumberedLog::of(map);
  const auto end = end_mark(map, log);
  for (const PlaceFile& file : places) {
    const auto place = judge_place(file, log);
    if (!place && is_missing(place.error())) {
      return std::unexpected(place.error());
    }
    Json row = Json::object();
    std::string warning;
    if (place) {
      const std::uint64_t end_number = log.run.first_number + (end ? end->ordinal : 0);
      row.set("place", place->number)
          .set("lag",
               end && end_number >= place->number ? Json(end_number - place->number) : Json());
      if (file.is_valid() && !file.is_intact) {
        warning = "one of the last two saves is corrupt, so the consumer may repeat a batch";
      }
    } else {
      warning = place.error().message;
      row.set("problem", warning);
    }
    out.places.set(file.name, std::move(row));
    if (!warning.empty()) {
      out.findings.push_back(warning_finding(k_consumer_place, file.path(), warning));
    }
  }
  return out;
}

}  // namespace

NumberedLog NumberedLog::of(const StoreMap& map) {
  const auto index = std::make_shared<RecordIndex>();
  index->load(*map.arena, generation_id(map.live_name), map.segments.size());
  const SegmentRun run = map.run();
  return {map.path, map.live_name, map.first_number(), run,
          [index, run, &map](const RecordMark& target) -> Result<RecordMark> {
            if (map.segments.empty()) {  // a missing file would pass for a drop in progress
              return number_ahead(run.first_number, run.first_number, map.path);
            }
            return index->seek(run, target, map.start);
          }};
}

Result<Place> judge_place(const PlaceFile& file, const NumberedLog& log) {
  constexpr const char* k_other_history = "its place belongs to another history of the log";
  VARVE_TRY(require_readable(file, log.path));
  if (!file.is_valid()) {
    if (!file.is_registered) {
      return Place{log.first_number};  // its creation has not finished
    }
    return unusable_place(
        file, log.path,
        "its place is missing or corrupt (a repair with --backups may find that file, and "
        "then less is repeated)");
  }
  if (file.fence->is_void) {
    return unusable_place(file, log.path, k_other_history);
  }
  const std::uint64_t number = file.number_in(log.generation);
  if (number < std::min(file.fence->floor, log.first_number)) {
    return unusable_place(file, log.path,
                          base::format("records before {} were removed before it had taken them",
                                       std::min(file.fence->floor, log.first_number)));
  }
  if (number <= log.first_number) {
    return Place{log.first_number};
  }
  if (file.saved->truncations > truncations_of(log.generation).count()) {
    return unusable_place(file, log.path, k_other_history);
  }
  VARVE_ASSIGN(const UnitCheck before, unit_of_record(log, number - 1));
  const std::uint64_t expected = number == file.saved->number ? file.saved->crc_before : 0;
  if (before.kind == UnitKind::invalid) {
    return Place{number, expected, false};
  }
  if (before.kind != UnitKind::frame) {
    return unusable_place(file, log.path,
                          base::format("the log ends before its place, record {}", number));
  }
  if (expected != 0 && expected != before.header.crc32) {
    return unusable_place(file, log.path, k_other_history);
  }
  return Place{number, before.header.crc32};
}

Result<SavedPlace> place_at_end(const StoreMap& map) {
  Result<SavedPlace> place = map.segments.empty() ? SavedPlace() : find_durable_end(map);
  if (!place && is_missing(place.error())) {
    return fail(ErrorCode::locked, reasons::k_changing,
                "the log was replaced while it was read; try again", map.path);
  }
  return place;
}

Result<void> require_bare_log(const StoreMap& map) {
  if (!map.is_bare()) {
    return fail(ErrorCode::invalid_argument, "not-bare",
                "only a bare arena can have consumers, because a store's engine does not know them",
                map.path);
  }
  if (map.refusal || map.unlockable) {
    Error error = map.unlockable ? *map.unlockable : *map.refusal;
    error.path = map.unlockable ? error.path : io::join(map.path, error.path);
    return std::unexpected(std::move(error));
  }
  return {};
}

Result<void> fence_before_trim(const io::Directory& arena, const NumberedLog& log,
                               std::uint64_t removed_end, bool truncates) {
  VARVE_ASSIGN(const auto places, read_places(arena));
  for (const PlaceFile& file : places) {
    VARVE_TRY(require_readable(file, log.path));
    if (!file.is_valid()) {
      continue;  // it needs a rewind anyway
    }
    Fence fence = *file.fence;
    const bool overtakes = std::max(file.number_in(log.generation), log.first_number) < removed_end;
    if (overtakes) {
      fence.floor = std::max(fence.floor, removed_end);
    }
    // The next name may forget an earlier truncation, so the fence takes over from this one.
    if (truncates && truncations_of(log.generation).count() > file.saved->truncations) {
      fence.ceiling = file.ceiling_in(log.generation);
      ++fence.serial;
    }
    // An equal fence may be one that a killed writer did not sync.
    VARVE_TRY(overtakes || fence != *file.fence ? write_fence(arena, file.name, fence)
                                                : Result<void>());
  }
  return {};
}

Result<std::vector<WriteReport::Action>> fence_before_recovery(const StoreMap& map, LogPlace end,
                                                               std::uint64_t last_frames,
                                                               bool has_lost, bool dry_run) {
  std::vector<WriteReport::Action> actions;
  VARVE_ASSIGN(const auto places, read_places(*map.arena));
  if (places.empty()) {
    return actions;
  }
  const NumberedLog log = NumberedLog::of(map);
  const auto end_number = number_at_end(log, end, last_frames);
  for (const PlaceFile& file : places) {
    VARVE_TRY(has_lost ? require_readable(file, log.path) : Result<void>());
    if (!file.is_valid() ||
        !(has_lost || (end_number && file.number_in(log.generation) > *end_number))) {
      continue;
    }
    // A ceiling above the end would skip records, and one below it would repeat them.
    VARVE_ASSIGN(const std::uint64_t limit, Result<std::uint64_t>(end_number));
    // After a loss every consumer gets a ceiling, since it may be about to save a later place.
    // Without one, nothing shows that this consumer has taken any record of this log.
    Fence fence = *file.fence;
    fence.ceiling = std::min(file.ceiling_in(log.generation), limit);
    ++fence.serial;
    fence.is_void = fence.is_void || !has_lost;
    actions.push_back({file.path(),
                       has_lost ? base::format("limit the place to record {}", limit)
                                : "void the place, which is past the end",
                       0, 0});
    VARVE_TRY(dry_run ? Result<void>() : write_fence(*map.arena, file.name, fence));
  }
  return actions;
}

Result<WriteReport> change_consumer(io::FileSystem& files, const std::string& path,
                                    const WriteRequest& request) {
  const auto rewound = request.options.find(model::k_rewind_consumer_option);
  const auto removed = request.options.find("remove-consumer");
  const bool removes = removed != request.options.end();
  if (removes == (rewound != request.options.end())) {
    return fail(ErrorCode::invalid_argument, "consumer-name",
                "give either --rewind-consumer or --remove-consumer", path);
  }
  VARVE_ASSIGN(const StoreMap map, map_bare_log(files, path));
  if (removes) {
    return remove_consumer(map, removed->second, request.dry_run);
  }
  if (const auto from = request.options.find(model::k_place_from_option);
      from != request.options.end()) {
    VARVE_ASSIGN(const auto backup, files.open_directory(from->second));
    VARVE_TRY(register_lost_consumer(map, rewound->second, *backup, request.dry_run));
    WriteReport report;
    report.dry_run = request.dry_run;
    return report;
  }
  return rewind_consumer(map, rewound->second, request.dry_run);
}

Result<model::PlaceFromBackup> place_from_backup(io::FileSystem& files, const std::string& path,
                                                 const std::string& backup,
                                                 const std::string& name) {
  VARVE_ASSIGN(const StoreMap map, map_bare_log(files, path));
  VARVE_ASSIGN(const auto root, files.open_directory(backup));
  return register_lost_consumer(map, name, *root, true);
}

Result<ConsumerSurvey> survey_consumers(io::FileSystem& files, const StoreMap& mapped) {
  for (int attempt = 1; mapped.store_is_arena; ++attempt) {
    VARVE_ASSIGN(const auto places, read_places(*mapped.arena));
    if (places.empty()) {
      break;
    }
    VARVE_ASSIGN(const StoreMap map,
                 map_store(files, mapped.path, {"", mapped.geometry, "", nullptr}));
    if (map.refusal) {
      break;  // the log's own findings come first
    }
    // A drop may remove the segments meanwhile.
    if (auto survey = survey_places(places, map);
        survey || attempt == model::k_max_version_attempts) {
      return survey;
    }
  }
  return ConsumerSurvey();
}

}  // namespace varve::arena
