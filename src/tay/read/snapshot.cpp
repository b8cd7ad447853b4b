// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/read/snapshot.hpp"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "base/reasons.hpp"
#include "engine/files/pinning_view.hpp"
#include "engine/files/renamed_segments.hpp"
#include "engine/files/tree_walk.hpp"
#include "tay/read/refusal.hpp"
#include "tay/read/v2_root.hpp"

namespace varve::tay {

namespace {

void read_store_file(Snapshot& out) {
  const Snapshot::Marker* marker = out.marker(k_store_name);
  if (marker == nullptr) {
    return;
  }
  Id id{};
  if (auto fault = decode_store(marker->bytes, id)) {
    Refusal refusal = object_refusal(*fault, std::string(k_store_name), marker->name, 0,
                                     marker->identity.size_bytes);
    if (refusal.word == "trailing_store_bytes") {
      refusal.actual = Number::decimal(marker->identity.size_bytes);
    }
    out.problems.push_back(std::move(refusal));
  } else {
    out.store_id = id;
  }
}

// Whether a directory was judged at all: with more entries than its budget nothing can be said of
// what it lacks.
bool is_judged(const Snapshot& snapshot, std::string_view directory) {
  return std::ranges::none_of(snapshot.listing.problems, [directory](const Refusal& problem) {
    return problem.word == "max_directory_entries" && problem.file == directory;
  });
}

void look_at_lock(Snapshot& out) {
  out.lock_missing = !out.listing.lock && is_judged(out, "");
  if (out.listing.lock) {
    const auto file = out.root->open_file(k_lock_name, io::OpenMode::read);
    out.lock_held = file && (*file)->locked_elsewhere();
  }
}

Refusal missing_store(const Snapshot& snapshot) {
  const bool unfinished = snapshot.unfinished_initialization();
  Refusal out = make_refusal(
      RefusalKind::initialization_required, "store", "missing_store_marker",
      unfinished ? "STORE is missing and the only segment is empty: initialization was interrupted"
                 : "the file STORE is missing");
  out.verdict = unfinished ? Verdict::torn : Verdict::damaged;
  out.unit = k_store_name;
  out.file = k_store_name;
  return out;
}

Finding surrounding(Severity severity, const char* code, std::string file, std::string message) {
  Finding out;
  out.severity = severity;
  out.code = code;
  out.file = std::move(file);
  out.message = std::move(message);
  out.unit = "entry";
  return out;
}

bool is_segment_or_stage(std::string_view name) {
  return segment_id_of(name) || name.starts_with(k_segment_stage_prefix);
}

}  // namespace

bool Snapshot::unfinished_initialization() const {
  return !listing.store && segments.size() == 1 && segments[0].id == 1 &&
         segments[0].bytes() == k_header_bytes;
}

std::uint64_t Snapshot::segment_bytes() const {
  std::uint64_t total = 0;
  for (const Segment& segment : segments) {
    total += segment.bytes();
  }
  return total;
}

const Snapshot::Marker* Snapshot::marker(std::string_view name) const {
  for (const Marker& entry : markers) {
    if (entry.name == name) {
      return &entry;
    }
  }
  return nullptr;
}

std::uint64_t Snapshot::marker_bytes() const {
  std::uint64_t total = 0;
  for (const Marker& entry : markers) {
    total += entry.identity.size_bytes;
  }
  return total;
}

Result<void> read_marker(const io::Directory& directory, std::string_view name,
                         std::string_view shown_name, std::uint64_t most_bytes, Snapshot& out) {
  VARVE_ASSIGN(const auto file, directory.open_file(name, io::OpenMode::read));
  Snapshot::Marker marker;
  marker.name = shown_name;
  VARVE_ASSIGN(marker.identity, file->identity());
  marker.bytes.resize(
      static_cast<std::size_t>(std::min(marker.identity.size_bytes, most_bytes + 1)));
  VARVE_ASSIGN(const std::size_t got, file->read_at(marker.bytes, 0));
  marker.bytes.resize(got);
  out.markers.push_back(std::move(marker));
  return {};
}

Result<void> refresh_earlier(const io::Directory& directory, std::vector<Segment>& segments) {
  for (std::size_t i = 0; i + 1 < segments.size(); ++i) {
    auto now = directory.identity_of(segments[i].name);
    if (!now || !now->same_object(segments[i].identity)) {
      if (!now && now.error().system_errno != ENOENT) {
        return std::unexpected(std::move(now).error());
      }
      return fail(ErrorCode::locked, reasons::k_changed,
                  "a segment was replaced while it was listed", directory.path());
    }
    segments[i].identity = *now;
  }
  return {};
}

namespace {

Result<Snapshot> take_snapshot_once(io::FileSystem& files, const std::string& path,
                                    std::uint64_t entry_limit) {
  Snapshot out;
  out.path = path;
  VARVE_ASSIGN(out.root, files.open_directory(path));
  VARVE_ASSIGN(out.durable_end, read_durable_end(*out.root));
  VARVE_ASSIGN(out.listing, list_store(*out.root, entry_limit, false, out.segments_directory));
  out.segments = segments_of(out.listing);
  if (out.segments_directory) {
    VARVE_TRY(refresh_earlier(*out.segments_directory, out.segments));
  }
  look_at_lock(out);
  out.problems = out.listing.problems;
  if (!out.listing.store && is_judged(out, "")) {
    out.problems.push_back(missing_store(out));
    if (out.listing.has_segments &&
        files.identity_of(path + "/../../" + std::string(k_store_v2_name))) {
      out.only_a_part =
          fail(ErrorCode::invalid_argument, "usage",
               "this is only one epoch of a Store v2; name the directory that contains epochs/",
               path)
              .error();
    }
  }
  if (out.listing.store) {
    VARVE_TRY(read_marker(*out.root, k_store_name, k_store_name, k_store_bytes, out));
    read_store_file(out);
  }
  if (out.segments.empty() && is_judged(out, "") && is_judged(out, k_segments_name)) {
    out.problems.push_back(discovery_refusal("missing_history", {}, std::string(k_segments_name),
                                             "the store has no segment"));
  }
  const auto has = [&out](std::string_view name) {
    return std::ranges::find(out.listing.root, name, &io::DirectoryEntry::name) !=
           out.listing.root.end();
  };
  if (out.listing.v2_root &&
      (has(k_current_name) || (!out.listing.has_segments && !has(k_adoption_name)))) {
    VARVE_TRY(open_epoch(out));
  }
  return out;
}

}  // namespace

Result<Snapshot> take_snapshot(io::FileSystem& files, const std::string& path,
                               std::uint64_t entry_limit) {
  for (int tries = 1;; ++tries) {
    auto snapshot = take_snapshot_once(files, path, entry_limit);
    if (snapshot || snapshot.error().reason != reasons::k_changed ||
        tries == model::k_max_version_attempts) {
      return snapshot;
    }
  }
}

io::Pins pin_files(Snapshot& snapshot) {
  std::vector<std::string> paths;
  if (snapshot.v2) {  // a Store v1 never loses a file
    for (const Segment& segment : snapshot.segments) {
      paths.push_back(snapshot.segments_prefix + segment.name);
    }
    for (const auto& [path, identity] : snapshot.v2->index_files) {
      paths.push_back(path);
    }
    std::ranges::transform(snapshot.markers, std::back_inserter(paths), &Snapshot::Marker::name);
  }
  const auto open = [&snapshot](const std::string& path) {
    return model::open_file_below(*snapshot.root, path, io::OpenMode::read);
  };
  auto pins = std::make_shared<const io::FilePins>(paths, open, io::k_essential_pins);
  io::read_through(snapshot.root, pins);
  if (snapshot.segments_directory) {
    io::read_through(snapshot.segments_directory, pins, snapshot.segments_prefix);
  }
  return pins;
}

Result<Snapshot> take_pinned_snapshot(io::FileSystem& files, const std::string& path,
                                      std::uint64_t entry_limit) {
  const auto take = [&] { return take_snapshot(files, path, entry_limit); };
  VARVE_ASSIGN(Snapshot snapshot, take());
  VARVE_ASSIGN(snapshot.pins, model::pin_current(snapshot, take, pin_files));
  return snapshot;
}

void tell_surroundings(const Snapshot& snapshot, bool before_errors, FindingSink& findings) {
  if (before_errors) {
    if (snapshot.lock_missing) {
      Finding finding =
          surrounding(Severity::warning, "existing_root_or_lock_missing", std::string(k_lock_name),
                      "the lock file is missing; the original engine does not open a store without "
                      "it; stop every process that uses the store, then "
                      "create an empty .tay-owner.lock; if the store was moved, first fetch its "
                      "other hidden files too, which have its locks, holds and policies");
      finding.kind = to_text(RefusalKind::ownership_unavailable);
      findings.add(std::move(finding));
    }
    if (snapshot.lock_held) {  // the normal state of a deployed queue
      Finding finding = surrounding(
          Severity::note, "store_busy", std::string(k_lock_name),
          "another process holds the lock: records that it appends from now on are not read");
      finding.kind = to_text(RefusalKind::ownership_busy);
      findings.add(std::move(finding));
    }
    return;
  }
  const model::SegmentNaming naming{"", "0123456789", k_segment_suffix, is_segment_or_stage};
  for (Finding& finding :
       model::find_renamed_segments(snapshot.listing.segments, naming, snapshot.segments_prefix)) {
    findings.add(std::move(finding));
  }
  for (const std::string& file : snapshot.listing.staging) {
    findings.add(surrounding(Severity::note, "staging_file", file,
                             "left over from an interrupted step; it contains no records"));
  }
  for (const std::string& file : snapshot.listing.ignored) {
    findings.add(surrounding(Severity::note, "unrelated_file", file, "not part of the store"));
  }
}

}  // namespace varve::tay
