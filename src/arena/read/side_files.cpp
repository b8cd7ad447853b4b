// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/read/side_files.hpp"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "arena/log/writer_hints.hpp"
#include "arena/read/findings.hpp"
#include "arena/read/later_generations.hpp"
#include "base/checksum.hpp"
#include "base/reasons.hpp"
#include "engine/files/renamed_segments.hpp"

namespace varve::arena {

namespace {

struct ManifestFile {
  std::optional<Manifest> manifest;  // unset if it is missing, invalid or of a newer version
  bool corrupt = false;
};

Result<ManifestFile> read_manifest_file(const io::Directory& directory,
                                        const std::optional<Geometry>& geometry) {
  VARVE_ASSIGN(const auto text, read_small_file(directory, k_manifest_name));
  VARVE_ASSIGN(const auto sidecar,
               read_small_file(directory, std::string(k_manifest_name).append(k_sidecar_suffix)));
  if (!text) {
    return ManifestFile{std::nullopt, sidecar.has_value()};
  }
  const auto manifest = parse_manifest(*text, geometry);
  const bool mismatch = sidecar && parse_sidecar(*sidecar) != base::crc32(base::as_bytes(*text));
  return ManifestFile{manifest ? std::optional(*manifest) : std::nullopt,
                      mismatch || (!manifest && manifest.error().code == ErrorCode::damaged)};
}

Result<void> check_sidecar(const io::Directory& directory, std::string_view name,
                           const std::string& shown, StoreMap& map) {
  const std::string suffix(k_sidecar_suffix);
  VARVE_ASSIGN(const auto sidecar, read_small_file(directory, std::string(name) + suffix));
  if (!sidecar) {
    return {};
  }
  VARVE_ASSIGN(const auto content, read_small_file(directory, name));
  if (!content) {
    // A sidecar is written before its file, and both before the first segment.
    if (!map.segments.empty()) {
      map.add(error_finding("manifest-checksum", shown,
                            "the file is missing although its .crc32 sidecar exists; run `varve "
                            "repair` with its backups"));
    }
    return {};
  }
  const auto expected = parse_sidecar(*sidecar);
  const std::uint32_t actual = base::crc32(base::as_bytes(*content));
  if (expected != actual) {
    Finding finding = error_finding(
        "manifest-checksum", shown,
        std::string(expected ? "the file does not match its .crc32 sidecar"
                             : "the file's .crc32 sidecar does not contain a checksum") +
            "; restore both from a backup, or delete the sidecar if the file is known to be right");
    finding.expected = expected ? Number::hex32(*expected) : Number();
    finding.actual = Number::hex32(actual);
    map.add(std::move(finding));
  }
  return {};
}

}  // namespace

Result<bool> matches_sidecar(const io::Directory& directory, std::string_view name,
                             std::string_view text) {
  VARVE_ASSIGN(const auto sidecar,
               read_small_file(directory, std::string(name).append(k_sidecar_suffix)));
  return sidecar && parse_sidecar(*sidecar) == base::crc32(base::as_bytes(text));
}

Result<bool> skip_corrupt_spare_manifest(StoreMap& map, const std::optional<Geometry>& geometry) {
  if (map.live_sub.empty()) {
    return false;
  }
  VARVE_ASSIGN(const ManifestFile spare, read_manifest_file(*map.live, geometry));
  if (!spare.corrupt) {
    return false;
  }
  VARVE_ASSIGN(const ManifestFile own, read_manifest_file(*map.arena, geometry));
  if (own.corrupt || !own.manifest) {
    return false;
  }
  map.manifest = own.manifest;
  map.manifest_lost = true;
  map.add(warning_finding(
      "bad-spare-manifest", map.live_prefix + std::string(k_manifest_name),
      std::string("this spare copy is corrupt; the engine and readers use the arena's; ") +
          (map.store_is_arena ? "the next writer renews it"
                              : "before writing, copy that format.json and its .crc32 over it")));
  return true;
}

Result<void> check_sidecars(StoreMap& map) {
  const std::string manifest(k_manifest_name);
  VARVE_TRY(check_sidecar(*map.store, k_schema_name, map.store_file(k_schema_name), map));
  VARVE_TRY(check_sidecar(*map.arena, manifest, map.arena_prefix + manifest, map));
  if (map.live && !map.live_sub.empty() && !(map.manifest && map.manifest_lost)) {
    VARVE_TRY(check_sidecar(*map.live, manifest, map.live_prefix + manifest, map));
  }
  return {};
}

bool is_kept_without_holes(const StoreMap& map) {
  // A later writer without the option has extended the last segment.
  return map.standalone || (!map.segments.empty() &&
                            !map.geometry.is_full_length(map.segments.back().file_bytes, true) &&
                            has_hint(*map.arena, Hint::without_holes));
}

std::optional<LogPlace> stored_committed_end(const io::Directory& live) {
  const auto bytes = read_small_file(live, k_committed_end_name);
  return bytes && *bytes ? parse_committed_end(**bytes) : std::nullopt;
}

Result<void> read_committed_end(StoreMap& map) {
  const auto identity = map.live->identity_of(k_committed_end_name);
  if (!identity) {
    return is_missing(identity.error()) ? Result<void>() : std::unexpected(identity.error());
  }
  map.has_committed_end = true;
  // The file is advisory and never synced: no state of it is damage.
  map.committed_end = stored_committed_end(*map.live);
  if (!map.committed_end) {
    map.add(
        note_finding("committed-end-invalid", map.live_prefix + std::string(k_committed_end_name),
                     "the file is unreadable or fails its checksum; the next writer rewrites it"));
  }
  return {};
}

std::string lost_start_text(const StoreMap& map) {
  return "first_record is missing or corrupt, so the log starts at record " +
         std::to_string(map.first_number()) +
         " again, which was already dropped; repeat the last drop";
}

Result<void> read_lazy_start(StoreMap& map) {
  // The hint is written after the file, so it is read before.
  const bool expected = map.store_is_arena && has_hint(*map.arena, Hint::lazy_start, map.live_name);
  VARVE_ASSIGN(const auto bytes, read_small_file(*map.arena, k_first_record_name));
  const auto start =
      bytes ? parse_first_record(base::as_bytes(*bytes), map.live_name) : std::nullopt;
  map.start = start.value_or(FirstRecord());
  map.start_lost = expected && map.start.ordinal == 0;
  if (map.start_lost) {
    map.add(warning_finding("first-record-lost", std::string(k_first_record_name),
                            lost_start_text(map)));
  } else if (bytes && !start) {
    map.add(note_finding("first-record-invalid",
                         map.arena_prefix + std::string(k_first_record_name),
                         "the file is incomplete or corrupt, so records that were dropped lazily "
                         "may be read again; the next lazy drop rewrites it"));
  }
  return {};
}

Result<void> report_leftovers(bool by_pointer, StoreMap& map) {
  constexpr const char* k_orphan = "orphan-generation";
  std::vector<std::string> later;
  if (by_pointer && map.live && !std::ranges::all_of(map.generations, &Generation::live)) {
    VARVE_ASSIGN(later, later_generations(*map.arena, map.live_sub));
  }
  for (const Generation& generation : map.generations) {
    Finding finding = note_finding(k_orphan, map.arena_prefix + generation.name,
                                   "CURRENT does not name this generation");
    if (std::ranges::find(later, generation.name) != later.end()) {
      finding.severity = Severity::warning;
      finding.message +=
          ", but it may have records that the live one lacks, as after an older backup was copied "
          "over the store; --generation reads it, and compaction keeps it until you remove it";
    }
    if (!generation.live) {
      map.add(std::move(finding));
    }
  }
  if (map.pointer_present && map.arena_has_segments && !map.live_sub.empty()) {
    map.add(note_finding(k_orphan, map.arena_prefix,
                         "segments from before the first compaction are still here"));
  }
  for (const std::string& name : map.abandoned) {
    map.add(
        note_finding(k_orphan, map.store_file(name), "left behind by an interrupted compaction"));
  }
  return {};
}

void report_renamed_segments(std::span<const io::DirectoryEntry> live_entries, StoreMap& map) {
  const auto is_segment = [](std::string_view name) { return segment_number(name).has_value(); };
  for (Finding& finding : model::find_renamed_segments(
           live_entries, {"seg_", "0123456789", ".bin", is_segment}, map.live_prefix)) {
    map.add(std::move(finding));
  }
}

}  // namespace varve::arena
