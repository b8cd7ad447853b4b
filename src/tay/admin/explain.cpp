// SPDX-License-Identifier: MIT OR Apache-2.0
// `explain`: every byte of every file, unit by unit and field by field, of whole and hurt stores.
#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "base/checksum.hpp"
#include "tay/admin/explain_segment.hpp"
#include "tay/commands/view.hpp"
#include "tay/payload/value_json.hpp"
#include "tay/read/examine.hpp"

namespace varve::tay {

namespace {

using Check = ExplainRow::Check;
using Class = ExplainRow::Class;

std::span<const FieldSpec> marker_fields(std::string_view name) {
  if (name == k_store_name) return k_store_fields;
  if (name == k_current_name) return k_current_fields;
  if (name.ends_with(k_manifest_name)) return k_manifest_fields;
  return k_marker_fields;
}

std::size_t fixed_bytes(std::span<const FieldSpec> fields) {
  return static_cast<std::size_t>(fields.back().offset + fields.back().length);
}

bool explain_marker(const Snapshot::Marker& marker, const Refusal* refusal,
                    const EventBudget& budget, RowWriter rows) {
  const std::uint64_t size = marker.identity.size_bytes;
  const auto fields = marker_fields(marker.name);
  rows.unit(0, size, marker.name, refusal);
  const std::size_t fixed = std::min(marker.bytes.size(), fixed_bytes(fields));
  rows.checked_fields(fields, 0, ByteSpan(marker.bytes).first(fixed));
  ByteSpan rest = ByteSpan(marker.bytes).subspan(fixed);
  std::uint64_t at = fixed;
  if (marker.name.ends_with(k_manifest_name) && rest.size() > 4 &&
      !check_value(rest.first(rest.size() - 4), budget)) {
    rows.value(at, rest.first(rest.size() - 4), 1, "map");
    at += rest.size() - 4;
    rest = rest.last(4);
    const bool holds = base::crc32c(ByteSpan(marker.bytes).first(marker.bytes.size() - 4)) ==
                       base::u32be(rest.data());
    rows.bytes(at, rest, 4, 1, "crc", to_text(Number::hex32(base::u32be(rest.data()))),
               "CRC-32C over all preceding bytes", holds ? Check::holds : Check::fails);
    at += 4;
    rest = {};
  }
  rows.bytes(at, rest, size - std::min(at, size), 1, "trailing bytes", "",
             "past the end of the object", Check::fails, Class::gap);
  return !rows.stopped();
}

// RECOVERY: its header, the pages that the trees reach, and the unused bytes between them.
Result<void> explain_index(const io::File& file, std::uint64_t size,
                           const std::map<std::uint64_t, ReachedPage>& pages,
                           const std::vector<Refusal>& refusals, RowWriter& rows) {
  const auto refusal_at = [&refusals](std::uint64_t offset) {
    const auto found = std::ranges::find(refusals, std::optional(offset), &Refusal::offset);
    return found == refusals.end() ? nullptr : &*found;
  };
  Bytes bytes;
  const auto read = [&](std::uint64_t offset, std::uint64_t length) {
    bytes.resize(static_cast<std::size_t>(length));
    return read_exactly(file, offset, bytes);
  };
  std::uint64_t at = std::min<std::uint64_t>(size, k_index_header_bytes);
  const auto skip_to = [&](std::uint64_t end) -> Result<void> {
    if (at < end && rows.wants(at, end)) {
      VARVE_TRY(read(at, std::min<std::uint64_t>(end - at, model::k_explain_raw_bytes)));
      rows.bytes(at, bytes, end - at, 0, "unreached", "", "pages that no reference leads to",
                 Check::none, Class::stale);
    }
    return {};
  };
  if (rows.wants(0, at)) {
    VARVE_TRY(read(0, at));
    rows.unit(0, at, "header", refusal_at(0));
    rows.checked_fields(k_index_header_fields, 0, bytes);
  }
  for (const auto& [offset, page] : pages) {
    if (offset < at) {
      continue;  // inside the page before it
    }
    VARVE_TRY(skip_to(offset));
    at = offset + page.bytes;
    if (!rows.wants(offset, at)) {
      continue;
    }
    VARVE_TRY(read(offset, page.bytes));
    const std::string tree(k_index_tree_names[static_cast<std::size_t>(page.tree)]);
    rows.unit(offset, page.bytes, "page", refusal_at(offset));
    if (check_value(bytes, {Budgets{}.event.depth * 2, k_no_limit, k_no_limit})) {
      rows.bytes(offset, bytes, page.bytes, 1, tree, "", "not a single canonical value",
                 Check::fails);
    } else {
      rows.value(offset, bytes, 1, tree);
    }
  }
  return skip_to(size);
}

}  // namespace

Result<ScanSummary> View::explain(const ExplainRequest& request, ExplainSink& sink,
                                  FindingSink& findings) {
  ScanSummary summary;
  std::map<std::string, std::vector<Refusal>> refusals;  // by file
  ExamineRequest examine_with = examine_request(options_.threads);
  examine_with.refused = [&](const Refusal& refusal) {
    findings.add(to_finding(refusal));
    if (refusals[refusal.file].size() < 10'000) {
      refusals[refusal.file].push_back(refusal);
    }
  };
  VARVE_ASSIGN(const Examination found, examine(snapshot_, examine_with));
  summary.verdict = found.verdict();
  std::optional<std::uint64_t> longest;  // of the selected files
  const auto asked = [&](const std::string& name, std::uint64_t bytes) {
    const bool selected = model::selects_file(request.file, name);
    longest = selected ? std::max(longest.value_or(0), bytes) : longest;
    return selected && (!request.offset || *request.offset < bytes);
  };
  for (const Snapshot::Marker& marker : snapshot_.markers) {
    // An offset without a file refers to the segments.
    if ((!request.offset || !request.file.empty()) &&
        asked(marker.name, marker.identity.size_bytes)) {
      const auto& told = refusals[marker.name];
      if (!explain_marker(marker, told.empty() || request.offset ? nullptr : &told.front(),
                          budgets_.budgets.event, RowWriter(marker.name, {}, sink))) {
        return summary;
      }
    }
  }
  const RecordMeaning meaning{snapshot_.version, budgets_.budgets.event};
  for (std::size_t i = 0; i < found.segments.size() + found.older.size(); ++i) {
    const Segment& segment = segment_at(found, i);
    const std::string name = segment_path_at(snapshot_, found, i);
    if (!asked(name, segment.bytes())) {
      continue;
    }
    VARVE_ASSIGN(const auto file, open_segment(snapshot_, found, i));
    SegmentExplainer explainer(segment, name, std::move(refusals[name]), meaning, request.offset,
                               sink);
    VARVE_TRY(explainer.run(*file));
    if (explainer.stopped()) {
      return summary;
    }
  }
  for (const auto& [name, pages] : found.index_files) {
    const std::uint64_t size = snapshot_.v2->index_files.at(name).size_bytes;
    if ((!request.offset || !request.file.empty()) && asked(name, size)) {
      VARVE_ASSIGN(const auto file, open_listed(*snapshot_.root, name));
      RowWriter rows(name, request.offset, sink);
      VARVE_TRY(explain_index(*file, size, pages, refusals[name], rows));
      if (rows.stopped()) {
        return summary;
      }
    }
  }
  if (!longest) {
    return fail(ErrorCode::invalid_argument, "file",
                "the store has no file '" + request.file + "' to explain", snapshot_.path);
  }
  VARVE_TRY(model::check_offset(request, *longest, snapshot_.path));
  return summary;
}

namespace {

// The names and magics of the small files.
bool is_marker(std::string_view name, ByteSpan bytes) {
  const std::string_view magic = base::as_text(bytes.first(std::min(bytes.size(), k_magic_bytes)));
  return name == k_store_name || name == k_store_v2_name || name == k_current_name ||
         name == k_manifest_name || magic == k_store_magic || magic == k_store_v2_magic ||
         magic == k_current_magic || magic == k_manifest_magic;
}

// What a small file would be called in its store, by its magic.
std::string_view marker_name(std::string_view name, std::string_view magic) {
  return magic == k_store_magic      ? k_store_name
         : magic == k_current_magic  ? k_current_name
         : magic == k_manifest_magic ? k_manifest_name
                                     : name;
}

constexpr std::size_t k_most_marker_bytes = std::size_t{16} << 20;

Result<ScanSummary> explain_segment_alone(const io::Directory& directory, const std::string& name,
                                          const io::FileIdentity& identity, ByteSpan head,
                                          const ExplainRequest& request, unsigned threads,
                                          ExplainSink& sink, FindingSink& findings) {
  SegmentHeader header;
  Segment segment;
  segment.name = name;
  segment.identity = identity;
  // By itself a segment may have any name.
  const bool sound = !decode_header(head, header);
  segment.id = sound ? header.segment_id : segment_id_of(name).value_or(1);
  std::vector<Segment> segments{std::move(segment)};
  LogPassOptions options;
  options.policy = Policy::report;
  options.from_start = false;
  options.threads = threads;
  options.file_prefix.clear();
  std::vector<Refusal> refusals;
  ScanSummary summary;
  options.refused = [&](Refusal refusal) {
    refusal.file.clear();
    Finding finding = to_finding(refusal);
    summary.verdict = worse(summary.verdict, finding.verdict);
    findings.add(std::move(finding));
    refusals.push_back(std::move(refusal));
  };
  VARVE_TRY(run_log_pass(directory, segments, options));
  // Nothing in a segment says which version its store has, but its path may.
  const bool in_epoch =
      directory.path().find(std::string(k_epochs_name) + "/e-") != std::string::npos;
  const RecordMeaning meaning{in_epoch ? 2 : 1, Budgets{}.event};
  SegmentExplainer explainer(segments[0], "", std::move(refusals), meaning, request.offset, sink);
  VARVE_ASSIGN(const auto file, directory.open_file(name, io::OpenMode::read));
  VARVE_TRY(explainer.run(*file));
  return summary;
}

}  // namespace

Confidence detect_member(io::FileSystem& files, const std::string& path) {
  const auto file = files.open_file(path, io::OpenMode::read);
  if (!file) {
    return Confidence::none;
  }
  const std::string name = io::split_path(path).name;
  std::byte bytes[k_magic_bytes];
  const auto got = (*file)->read_at(bytes, 0);
  const std::string_view magic = base::as_text(bytes);
  if (got && *got == sizeof bytes && (magic == k_header_magic || is_marker({}, ByteSpan(bytes)))) {
    return Confidence::by_content;
  }
  return segment_id_of(name) || is_marker(name, {}) || name.ends_with(k_segment_suffix)
             ? Confidence::by_name
             : Confidence::none;
}

Result<ScanSummary> explain_member(io::FileSystem& files, const std::string& path,
                                   const ExplainRequest& request, unsigned threads,
                                   ExplainSink& sink, FindingSink& findings) {
  const io::SplitPath split = io::split_path(path);
  VARVE_ASSIGN(const auto directory, files.open_directory(split.parent));
  VARVE_ASSIGN(const auto file, directory->open_file(split.name, io::OpenMode::read));
  VARVE_ASSIGN(const io::FileIdentity identity, file->identity());
  VARVE_TRY(model::check_offset(request, identity.size_bytes, path));
  Bytes head(
      static_cast<std::size_t>(std::min<std::uint64_t>(identity.size_bytes, k_header_bytes)));
  VARVE_ASSIGN(const std::size_t got, file->read_at(head, 0));
  head.resize(got);
  if (!is_marker(split.name, head)) {
    return explain_segment_alone(*directory, split.name, identity, head, request, threads, sink,
                                 findings);
  }
  if (split.name == k_recovery_name) {  // it shares its magic with STORE
    RowWriter rows("", request.offset, sink);
    VARVE_TRY(explain_index(*file, identity.size_bytes, {}, {}, rows));
    return ScanSummary{};
  }
  Snapshot scratch;
  const std::string name(marker_name(
      split.name, base::as_text(ByteSpan(head).first(std::min(head.size(), k_magic_bytes)))));
  VARVE_TRY(read_marker(*directory, split.name, name, k_most_marker_bytes, scratch));
  explain_marker(scratch.markers.front(), nullptr, Budgets{}.event, RowWriter("", {}, sink));
  return ScanSummary{};
}

}  // namespace varve::tay
