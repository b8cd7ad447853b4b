// SPDX-License-Identifier: MIT OR Apache-2.0
// map_store(): the checks that make a StoreMap, in the order of section 7.

#include <algorithm>
#include <utility>

#include "arena/codec/generation_name.hpp"
#include "arena/read/engine_calls.hpp"
#include "arena/read/findings.hpp"
#include "arena/read/side_files.hpp"
#include "arena/read/store_around.hpp"
#include "arena/read/store_map.hpp"
#include "base/format.hpp"
#include "base/reasons.hpp"
#include "engine/files/inner_swap.hpp"
#include "engine/files/pinning_view.hpp"
#include "model/make_finding.hpp"

namespace varve::arena {

namespace {

// What an editor or git added to a small text file, and the remedy; "" if nothing.
std::string editing_trace(std::string_view text, bool is_bare_name) {
  if (text.starts_with("\xef\xbb\xbf")) {
    return ": the file starts with a byte order mark; save it as UTF-8 without one";
  }
  if (text.starts_with("\xff\xfe") || text.starts_with("\xfe\xff")) {
    return ": the file is UTF-16; save it as UTF-8 without a byte order mark";
  }
  if (is_bare_name && text.find_first_of("\r\n\t ") != std::string_view::npos) {
    return ": the file has a line end or other white space; save it with the name alone";
  }
  return {};
}

bool is_part_of_log(const io::DirectoryEntry& entry) {
  return entry.identity.type == io::FileType::directory ? valid_generation_name(entry.name)
                                                        : segment_number(entry.name).has_value();
}

class Mapper {
 public:
  Mapper(io::FileSystem& files, const MapOptions& options) : files_(files), options_(options) {}

  Result<StoreMap> run(const std::string& path) {
    map_.path = path;
    VARVE_TRY(model::refuse_inner_swap(files_, path));
    VARVE_TRY(find_arena(path));
    VARVE_TRY(read_schema());
    VARVE_TRY(list_arena());
    VARVE_TRY(list_store());
    VARVE_TRY(find_live());
    if (map_.live) {
      VARVE_TRY(read_manifests());
      VARVE_TRY(read_committed_end(map_));
      VARVE_TRY(read_lazy_start(map_));
      VARVE_TRY(list_segments());
      VARVE_TRY(refuse_other_directory());
      check_segments();
    }
    map_.lacks_segments = map_.lacks_segments || (map_.segments.empty() && map_.refusal);
    VARVE_TRY(check_sidecars(map_));
    if (options_.engine != nullptr) {
      VARVE_TRY(options_.engine->read_keys(files_, options_.key_file, map_));
    }
    VARVE_TRY(report_leftovers(options_.generation.empty(), map_));
    return std::move(map_);
  }

 private:
  void damaged(std::string code, std::string file, std::string message, Number expected = {},
               Number actual = {}, Verdict verdict = Verdict::damaged) {
    Finding finding =
        model::error_finding(std::move(code), std::move(file), std::move(message), verdict);
    finding.expected = expected;
    finding.actual = actual;
    map_.add(std::move(finding));
  }
  void note(std::string code, std::string file, std::string message) {
    map_.add(model::note_finding(std::move(code), std::move(file), std::move(message)));
  }
  void from_error(const Error& error, std::string file) {
    damaged(error.reason, std::move(file), error.message, error.expected, error.actual,
            to_finding(error).verdict);
  }

  // The arena is `path` itself, with or without a store around it, or `path`/vectors_data.bin.
  Result<void> find_arena(const std::string& path) {
    VARVE_ASSIGN(auto root, files_.open_directory(path));
    VARVE_ASSIGN(StoreAround around, find_store_around(files_, path, *root));
    if (around.store) {
      map_.arena = std::move(root);
      map_.store = std::move(around.store);
      return {};
    }
    auto arena = root->open_directory(k_arena_directory);
    if (arena) {
      map_.arena = std::move(*arena);
      map_.arena_prefix = std::string(k_arena_directory) + "/";
      map_.store = std::move(root);
      return {};
    }
    if (!is_missing(arena.error())) {
      return std::unexpected(std::move(arena).error());
    }
    if (const auto other = root->identity_of(k_arena_directory)) {
      return fail(ErrorCode::not_a_store, "not-a-directory",
                  other->type == io::FileType::symlink
                      ? "symbolic links in a store are not followed; name the link itself"
                      : "this is not a directory, so it contains no segments",
                  path + "/" + std::string(k_arena_directory));
    }
    map_.store_is_arena = true;
    if (around.unlockable) {
      note("no-schema", "../" + std::string(k_schema_name), around.unlockable->message);
    }
    VARVE_ASSIGN(auto generation, refusal_of_generation(files_, path, *root));
    map_.unlockable = generation ? std::move(generation) : std::move(around.unlockable);
    map_.store = std::move(root);
    VARVE_ASSIGN(map_.arena, files_.open_directory(path));
    return {};
  }

  Result<void> read_schema() {
    VARVE_ASSIGN(const auto text, read_small_file(*map_.store, k_schema_name));
    map_.schema_present = text.has_value();
    if (!text) {
      if (!map_.store_is_arena) {
        note("no-schema", map_.store_file(k_schema_name),
             "there is no store.json, so payloads are not checked");
      }
      return {};
    }
    map_.other_bytes += text->size();
    auto schema = parse_schema(*text);
    if (schema) {
      map_.schema = *std::move(schema);
      return {};
    }
    schema.error().message += editing_trace(*text, false);
    from_error(schema.error(), map_.store_file(k_schema_name));
    VARVE_ASSIGN(const bool is_intact, matches_sidecar(*map_.store, k_schema_name, *text));
    if (is_intact && schema.error().code == ErrorCode::unsupported) {
      map_.findings.back() = as_newer(std::move(map_.findings.back()));
      map_.newer_schema = map_.findings.back();
    }
    return {};
  }

  Result<void> list_arena() {
    VARVE_ASSIGN(const auto entries, map_.arena->list());
    for (const io::DirectoryEntry& entry : entries) {
      if (entry.identity.type == io::FileType::directory &&
          entry.name.starts_with(k_generation_prefix)) {
        map_.generations.push_back({entry.name, false});
      }
      map_.arena_has_segments = map_.arena_has_segments || segment_number(entry.name).has_value();
      map_.standalone = map_.standalone || (map_.store_is_arena && entry.name == k_standalone_name);
    }
    std::ranges::sort(map_.generations, {}, &Generation::name);
    return {};
  }

  Result<void> list_store() {
    if (map_.store_is_arena) {
      return {};
    }
    VARVE_ASSIGN(const auto around, map_.store->list());
    for (const io::DirectoryEntry& entry : around) {
      if (entry.identity.type == io::FileType::directory &&
          entry.name.starts_with(k_compaction_prefix)) {
        map_.abandoned.push_back(entry.name);
      }
    }
    std::ranges::sort(map_.abandoned);
    // Given a log's directory, the engine creates a store in it and ignores the log. Reading only
    // one of the two would hide the records of the other.
    const auto log = std::ranges::find_if(around, is_part_of_log);
    if (log == around.end()) {
      return {};
    }
    const std::string message =
        "this directory has both a log and a store of Warm, as after Warm was given a log's path; "
        "to use the log again, move Warm's files elsewhere: vectors_data.bin, store.json, "
        "store.json.crc32, and any master.key, key.check, documents.text or audit.effects.bin";
    if (options_.engine == nullptr) {  // the caller wants the log
      return fail(ErrorCode::unsupported, k_log_beside_store, message, map_.path);
    }
    damaged(k_log_beside_store, map_.store_file(log->name), message, {}, {}, Verdict::unknown);
    return {};
  }

  Result<void> use_live(const std::string& generation) {
    map_.live_sub = generation;
    map_.live_name = generation.empty() ? std::string(k_arena_directory) : generation;
    map_.live_prefix = map_.arena_prefix + (generation.empty() ? "" : generation + "/");
    if (generation.empty()) {
      VARVE_ASSIGN(map_.live, files_.open_directory(map_.arena->path()));
    } else {
      VARVE_ASSIGN(map_.live, map_.arena->open_directory(generation));
    }
    return {};
  }

  // Other formats have a file named CURRENT too. Advice to edit it would destroy their stores.
  bool has_only_pointer() const {
    return map_.store_is_arena && map_.generations.empty() && !map_.arena_has_segments &&
           !map_.schema_present && !map_.arena->identity_of(k_manifest_name);
  }

  Result<void> no_arena() const {
    return fail(ErrorCode::not_a_store, "segments-missing",
                "there is neither a segment nor a manifest here", map_.path);
  }

  Result<void> find_live() {
    VARVE_ASSIGN(const auto pointer, read_small_file(*map_.arena, k_pointer_name));
    map_.pointer_present = pointer.has_value();
    map_.pointer = pointer.value_or("");
    if (pointer) {
      map_.other_bytes += pointer->size();
    }
    if (!options_.generation.empty()) {
      return find_named();
    }
    if (!pointer) {
      return use_live("");
    }
    const std::string file = map_.arena_prefix + std::string(k_pointer_name);
    if (!valid_generation_name(*pointer)) {
      if (has_only_pointer()) {
        return no_arena();
      }
      damaged(
          "bad-pointer", file,
          "CURRENT does not contain just the name of a generation" + editing_trace(*pointer, true));
      return {};
    }
    const auto named = std::ranges::find(map_.generations, *pointer, &Generation::name);
    if (named == map_.generations.end()) {
      damaged("bad-pointer", file,
              "CURRENT names " + *pointer + ", which is not a directory in the arena");
      return {};
    }
    named->live = true;
    return use_live(*pointer);
  }

  Result<void> find_named() {
    const std::string& name = options_.generation;
    if (name == k_arena_directory || name == ".") {
      return use_live("");
    }
    const auto named = std::ranges::find(map_.generations, name, &Generation::name);
    if (named == map_.generations.end()) {
      return fail(ErrorCode::invalid_argument, "generation", "there is no generation " + name,
                  map_.path);
    }
    named->live = true;
    return use_live(name);
  }

  // Reads one format.json; a bad one is a finding.
  Result<std::optional<Manifest>> read_manifest(const io::Directory& directory,
                                                const std::string& prefix) {
    VARVE_ASSIGN(const auto text, read_small_file(directory, k_manifest_name));
    if (!text) {
      return std::optional<Manifest>();
    }
    map_.other_bytes += text->size();
    auto manifest = parse_manifest(*text, options_.geometry);
    if (!manifest) {
      manifest_bad_ = true;
      from_error(manifest.error(), prefix + std::string(k_manifest_name));
      VARVE_ASSIGN(const bool is_intact, matches_sidecar(directory, k_manifest_name, *text));
      if (is_intact && manifest.error().code == ErrorCode::unsupported) {
        map_.newer_manifest = map_.findings.back();  // not is_newer: no frame can be verified
      }
      return std::optional<Manifest>();
    }
    return *manifest;
  }

  Result<void> read_manifests() {
    VARVE_ASSIGN(const bool skipped, skip_corrupt_spare_manifest(map_, options_.geometry));
    if (skipped) {
      use_version(map_.manifest->version);
      return {};
    }
    VARVE_ASSIGN(map_.manifest, read_manifest(*map_.live, map_.live_prefix));
    const std::string file = map_.live_prefix + std::string(k_manifest_name);
    if (!map_.live_sub.empty()) {
      const bool live_bad = manifest_bad_;
      VARVE_ASSIGN(const auto own, read_manifest(*map_.arena, map_.arena_prefix));
      if (own && map_.manifest && !(*own == *map_.manifest)) {
        damaged(own->segment_size != map_.manifest->segment_size ? "segment-size-mismatch"
                                                                 : "bad-manifest",
                file, "the generation's manifest differs from the arena's",
                Number::decimal(own->version), Number::decimal(map_.manifest->version));
      }
      if (own && !map_.manifest && !live_bad) {
        map_.manifest = own;
        map_.manifest_lost = true;
        map_.add(model::warning_finding("manifest-missing", file,
                                        "the generation has no manifest; the arena's is used"));
      }
    }
    if (map_.manifest) {
      use_version(map_.manifest->version);
    }
    return {};
  }

  void use_version(std::uint32_t version) {
    map_.geometry = options_.geometry && options_.geometry->version == version
                        ? *options_.geometry
                        : geometry_of(version).value_or(Geometry{});
  }

  void note_checkpoint() {
    map_.document_checkpoint = true;
    if (map_.starts_with_checkpoint() || map_.newer_schema) {
      note("checkpoint", map_.checkpoint_path(),
           "the documents in this file are part of the state, but not of the log");
    } else if (map_.schema) {
      damaged("bad-checkpoint", map_.checkpoint_path(),
              "a store whose schema is below 4 cannot have a checkpoint");
    } else {
      map_.add(model::error_finding(
          "checkpoint-unsupported", map_.checkpoint_path(),
          "the state begins in this checkpoint, which cannot be read without a valid store.json",
          Verdict::unknown));
    }
  }

  Result<void> list_segments() {
    VARVE_ASSIGN(const auto entries, map_.live->list());
    for (const io::DirectoryEntry& entry : entries) {
      if (entry.name == k_document_checkpoint_name) {
        note_checkpoint();
      }
      if (entry.name == k_document_checkpoint_name || entry.name == k_manifest_name ||
          entry.name == std::string(k_manifest_name).append(k_sidecar_suffix)) {
        map_.generation_files.push_back(entry.name);
      }
      const auto number = segment_number(entry.name);
      if (!number) {
        continue;
      }
      if (entry.identity.type != io::FileType::regular) {
        damaged("segment-gap", map_.live_prefix + entry.name, "a segment is not a regular file");
        continue;
      }
      map_.segments.push_back({*number, entry.name, entry.identity.size_bytes,
                               entry.identity.allocated_bytes, entry.identity.inode,
                               entry.identity.modified_ns});
    }
    std::ranges::sort(map_.segments, {}, &SegmentFile::number);
    std::ranges::sort(map_.generation_files);
    report_renamed_segments(entries, map_);
    return {};
  }

  // A directory without manifest is version 1, unless its lengths speak for a lost manifest.
  void guess_geometry() {
    const bool plain = std::ranges::none_of(map_.segments, [](const SegmentFile& segment) {
      return segment.file_bytes != 0 && segment.file_bytes % k_step_bytes == 0 &&
             segment.file_bytes < k_large_segment_bytes;
    });
    const std::string file = map_.live_prefix + std::string(k_manifest_name);
    if (plain) {
      use_version(options_.geometry ? options_.geometry->version : 1);
      if (!manifest_bad_) {
        note("pre-manifest-store", file, "there is no manifest; the arena is read as version 1");
      }
      return;
    }
    const bool small = std::ranges::all_of(map_.segments, [](const SegmentFile& segment) {
      return segment.file_bytes <= k_step_bytes;
    });
    use_version(small && map_.segments.size() > 1 ? 3 : 4);
    map_.manifest_lost = true;
    if (!manifest_bad_) {
      map_.add(model::warning_finding(
          "manifest-missing", file,
          base::format("there is no manifest, and the lengths of the segments fit only newer "
                       "versions; the arena is read as version {} and cannot be written to{}",
                       map_.geometry.version,
                       map_.store_is_arena ? " until `varve repair` rebuilds it" : "")));
    }
  }

  // Where nothing speaks of an arena there is none: an unmounted disk must not pass for a store
  // without records.
  Result<void> refuse_other_directory() const {
    if (map_.store_is_arena && map_.fresh() && !map_.manifest && !map_.schema_present &&
        !map_.refusal) {
      return no_arena();
    }
    return {};
  }

  void check_segments() {
    if (!map_.manifest) {
      guess_geometry();
    }
    if (map_.segments.empty()) {
      if (!map_.fresh() || !map_.store_is_arena || map_.schema_present || map_.committed_end) {
        missing_segments();
      }
      return;
    }
    for (std::size_t i = 0; i < map_.segments.size(); ++i) {
      if (map_.segments[i].number != i) {
        map_.lacks_segments = true;
        damaged("segment-gap", map_.live_prefix + segment_name(static_cast<std::uint32_t>(i)),
                "the segment numbers have a gap", Number::decimal(i),
                Number::decimal(map_.segments[i].number));
        break;
      }
    }
    bool noted_trimmed = false;  // a bare log may have thousands, by its writer's choice
    for (std::size_t i = 0; i < map_.segments.size(); ++i) {
      const SegmentFile& segment = map_.segments[i];
      if (segment.file_bytes > map_.geometry.segment_bytes) {
        damaged("oversized-segment", map_.segment_path(segment), "a segment is too long",
                Number::decimal(map_.geometry.segment_bytes), Number::decimal(segment.file_bytes));
      } else if (segment.file_bytes == 0 &&
                 (!map_.is_final(i) || (i == 0 && !map_.live_sub.empty()))) {
        // It was complete before the next segment was created, or before CURRENT named it.
        // The judge of a bare log counts what a closed segment has lost.
        map_.lacks_segments = map_.lacks_segments || !map_.store_is_arena || map_.is_final(i);
        damaged("segment-empty", map_.segment_path(segment),
                "the segment is an empty file; only a backup has its records");
      } else if (!map_.standalone &&  // whose writer makes short segments
                 !map_.geometry.is_full_length(segment.file_bytes, map_.is_final(i)) &&
                 !std::exchange(noted_trimmed, map_.store_is_arena)) {
        note("trimmed-copy", map_.segment_path(segment),
             "the segment was trimmed; it is read as if zeros followed");
      }
    }
  }

  void missing_segments() {
    if (map_.committed_end > LogPlace{}) {
      damaged("segments-missing", map_.live_prefix,
              "there is no segment, but committed_end shows that records were durable; run `varve "
              "repair` with --backups DIR");
      return;
    }
    if (map_.fresh() && map_.manifest) {
      if (!map_.arena_has_segments) {
        note("no-segment", map_.live_prefix, "nothing was ever written to this arena");
      }
      return;
    }
    const bool lacks_pointer =
        !map_.pointer_present && !map_.generations.empty() && options_.generation.empty();
    damaged("segments-missing", map_.live_prefix,
            std::string(lacks_pointer ? "CURRENT is missing, so there is no live segment"
                                      : "there is no segment") +
                "; run `varve repair`, with --backups DIR if you have any");
  }

  io::FileSystem& files_;
  const MapOptions& options_;
  StoreMap map_;
  bool manifest_bad_ = false;
};

// Whether CURRENT is what it was when the names were read. One that named nothing then must name
// nothing now: the generations were listed before it was read.
Result<bool> still_holds(const StoreMap& map) {
  VARVE_ASSIGN(const auto pointer, read_small_file(*map.arena, k_pointer_name));
  if (pointer.has_value() != map.pointer_present || pointer.value_or("") != map.pointer) {
    return false;
  }
  return map.live || !pointer || !valid_generation_name(*pointer) ||
         !map.arena->open_directory(*pointer).has_value();
}

}  // namespace

Result<StoreMap> map_store(io::FileSystem& files, const std::string& path,
                           const MapOptions& options) {
  // A compaction may publish a new generation while the names are read, and remove the one that
  // CURRENT named a moment ago: then look again.
  for (int attempt = 1;; ++attempt) {
    auto map = Mapper(files, options).run(path);
    if (!options.generation.empty()) {
      return map;
    }
    if (map) {
      VARVE_ASSIGN(const bool holds, still_holds(*map));
      if (holds) {
        return map;
      }
    } else if (const auto identity = files.identity_of(path);
               !is_missing(map.error()) || !identity || identity->type != io::FileType::directory) {
      return map;
    }
    if (attempt == model::k_max_version_attempts) {
      return fail(ErrorCode::locked, reasons::k_changing,
                  "compactions keep replacing the generation; try again later", path);
    }
  }
}

}  // namespace varve::arena
