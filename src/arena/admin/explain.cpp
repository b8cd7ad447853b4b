// SPDX-License-Identifier: MIT OR Apache-2.0
// `explain`: every byte of the store's files, field by field.

#include <algorithm>
#include <cstring>

#include "arena/admin/explain_checkpoint.hpp"
#include "arena/codec/fields.hpp"
#include "arena/commands/view.hpp"
#include "base/format.hpp"
#include "base/reasons.hpp"

#include "arena/read/findings.hpp"
#include "arena/read/log_walk.hpp"
#include "engine/explain_rows.hpp"
#include "engine/verdict_sink.hpp"

namespace varve::arena {

namespace {

using Check = ExplainRow::Check;
using Class = ExplainRow::Class;
using model::ExplainRows;
constexpr std::size_t k_most_stale_frames = 64;

std::string payload_words(const PayloadContext& payloads, base::ByteSpan payload,
                          PayloadScratch& scratch) {
  const PayloadView view = look_at_payload(payloads, payload, scratch);
  switch (view.what) {
    case PayloadClass::txn2:
    case PayloadClass::txn3:
    case PayloadClass::txn4: {
      if (!view.decoded) {
        return base::format("HMS-TXN-{}, malformed", view.version());
      }
      std::string out =
          base::format("HMS-TXN-{}, {} mutation(s):", view.version(), scratch.mutations.size());
      for (std::size_t i = 0; i < std::min<std::size_t>(scratch.mutations.size(), 4); ++i) {
        out += ' ';
        out += to_text(scratch.mutations[i].kind);
      }
      return scratch.mutations.size() > 4 ? out + " ..." : out;
    }

    case PayloadClass::encrypted:
      return "encrypted: nonce of 12 bytes, ciphertext, tag of 16 bytes";
    case PayloadClass::refused:
      return base::format("{}: {}", view.fault->word, view.fault->what);
    case PayloadClass::opaque:
      break;
  }
  return "unrecognized payload";
}

// A small file is one row.
void explain_small_file(ExplainRows& rows, std::string_view name, const char* meaning,
                        const std::string& text) {
  if (rows.wants(0, text.size())) {
    rows.bytes(0, base::as_bytes(text), text.size(), 0, std::string(name), "", meaning, Check::none,
               Class::field);
  }
}

// The handler of a single-threaded walk that explains as it goes.
class Explainer : public ScratchHandler {
 public:
  struct Output {
    const RawChunk* chunk = nullptr;
  };
  Explainer(const PayloadContext& payloads, ExplainRows& rows, FindingSink& findings)
      : ScratchHandler(1), payloads_(payloads), rows_(rows), findings_(&findings) {}
  Verdict verdict() const { return findings_.verdict(); }

  void begin(Output& output, const RawChunk& chunk) { output.chunk = &chunk; }
  void frame(Output& output, const PlannedFrame& frame, base::ByteSpan payload, unsigned) {
    const base::ByteSpan data = output.chunk->data_of(frame);
    const base::ByteSpan bytes{data.data() - k_header_bytes, data.size() + k_header_bytes};
    unit(frame.offset, bytes, "frame", payload_words(payloads_, payload, scratch_of(0)),
         Check::holds, k_frame_fields);
  }
  Result<bool> deliver(Output&, std::span<const PlannedFrame> frames) {
    index_ += frames.size();
    return !rows_.stopped();
  }
  void segment(const SegmentContext&) {}

  Result<bool> damage(const SegmentContext& context, const Damage& damage) {
    Finding finding = damage_finding(context, damage, index_++);
    std::byte header[k_header_bytes];
    VARVE_TRY(context.image.read(header, damage.at.offset));
    const std::uint64_t end = damage.resume.value_or(context.file().file_bytes);
    if (!damage.resume || end >= damage.at.offset + k_header_bytes) {
      unit(damage.at.offset, header, "bad frame", finding.message, Check::fails,
           std::span(k_frame_fields).first(4));
    } else if (rows_.wants(damage.at.offset, end)) {
      // Too few bytes for a header before a whole frame: what was read as fields is partly that
      // frame.
      rows_.bytes(damage.at.offset, header, end - damage.at.offset, 0, "gap", "", finding.message,
                  Check::fails, Class::gap);
    }
    report(std::move(finding));
    return stretch(context, damage.at.offset + k_header_bytes, end, "gap",
                   "bytes after a corrupt frame that belong to no valid frame", Class::gap);
  }

  Result<void> end(const SegmentContext& context, const SegmentEnd& end, TailScanner& scanner) {
    const std::uint64_t file_bytes = context.file().file_bytes;
    std::uint64_t at = end.offset;
    if (end.kind == SegmentEnd::Kind::damaged) {
      return {};  // the gap went to the end of the file
    }
    if (end.kind == SegmentEnd::Kind::marker) {
      base::Bytes marker;  // a writer may have overwritten it by now
      append_marker(marker);
      unit(at, marker, "end marker", "the segment ends here", Check::holds, k_marker_fields);
      at += k_header_bytes;
    }
    VARVE_ASSIGN(const auto nonzero, context.image.first_nonzero(at));
    base::Buffer data;
    base::Buffer decompressed;
    VARVE_ASSIGN(const UnitCheck now, check_at(context.image, end.offset, data, decompressed));
    if (nonzero && now.kind == UnitKind::frame) {
      VARVE_TRY(stretch(context, at, file_bytes, "appended", "written while the log was read",
                        Class::padding));
      return {};
    }
    const std::uint64_t zeros_end = std::min(nonzero.value_or(file_bytes), file_bytes);
    VARVE_TRY(stretch(context, at, zeros_end, "zeros",
                      end.kind == SegmentEnd::Kind::zero_header ? "the segment ends here" : "",
                      Class::padding));
    const std::uint64_t remains = std::max(at, zeros_end);
    VARVE_ASSIGN(auto stale, stale_frames(scanner, remains, file_bytes));
    VARVE_TRY(stretch(context, remains, file_bytes, "remains", "nonzero bytes past the end",
                      Class::gap, std::move(stale)));
    return {};
  }

  void early_end(Finding finding) { report(std::move(finding)); }

 private:
  void report(Finding finding) {
    finding.file = rows_.file();
    findings_.add(std::move(finding));
  }
  // A unit with fields.
  void unit(std::uint64_t offset, base::ByteSpan bytes, std::string name, std::string meaning,
            Check check, std::span<const FieldSpec> fields) {
    if (!rows_.wants(offset, offset + bytes.size())) {
      return;
    }
    rows_.container(offset, bytes.size(), 0, std::move(name), "", std::move(meaning), check, bytes);
    rows_.fields(fields, offset, bytes, 1, std::endian::little,
                 [](const FieldSpec& spec, ExplainRow& row) {
                   if (spec.type == FieldType::opaque) {
                     row.value = base::format("{} bytes", row.length);
                     row.sort = Class::payload;
                   }
                 });
  }
  // Valid frames behind the end: what an older log left there, or what lies behind a lost header.
  static Result<std::vector<ByteMark>> stale_frames(TailScanner& scanner, std::uint64_t begin,
                                                    std::uint64_t end) {
    std::vector<ByteMark> out;
    while (begin < end && out.size() < k_most_stale_frames) {
      const auto frame = scanner.next(begin, false);
      if (!frame && frame.error().code != ErrorCode::limit) {
        return std::unexpected(frame.error());
      }
      if (!frame || !*frame || (*frame)->offset >= end) {
        break;  // no more, or too expensive to tell
      }
      const FrameHeader& header = (*frame)->header;
      out.push_back(
          {ByteMark::Kind::stale, (*frame)->offset, header.frame_bytes(),
           base::format("frame, seq {}, payload of {} bytes", header.seq, header.raw_len)});
      begin = (*frame)->offset + header.frame_bytes();
    }
    return out;
  }
  Result<bool> stretch(const SegmentContext& context, std::uint64_t begin, std::uint64_t end,
                       std::string name, std::string meaning, Class sort,
                       std::vector<ByteMark> stale = {}) {
    if (end > begin && rows_.wants(begin, end)) {
      std::byte raw[model::k_explain_raw_bytes];
      VARVE_TRY(context.image.read(raw, begin));
      rows_.bytes(begin, raw, end - begin, 0, std::move(name), "", std::move(meaning), Check::none,
                  sort, std::move(stale));
    }
    return !rows_.stopped();
  }

  const PayloadContext& payloads_;
  ExplainRows& rows_;
  model::VerdictSink findings_;
  std::uint64_t index_ = 0;
};

// The small files of a store, with what reads them.
struct SmallFile {
  const io::Directory* directory;
  std::string_view name;
  std::string path;
  const char* meaning;
};

// A segment without the store around it: the image of the largest geometry, the last of its log.
// `shown`: what rows and findings call it.
Result<Verdict> explain_loose_segment(io::FileSystem& files, const std::string& parent,
                                      const std::string& name, const std::string& shown,
                                      const ExplainRequest& request, const WalkOptions& options,
                                      ExplainSink& sink, FindingSink& findings) {
  StoreMap map;
  map.path = parent;
  VARVE_ASSIGN(map.live, files.open_directory(parent));
  VARVE_ASSIGN(const io::FileIdentity identity, map.live->identity_of(name));
  map.segments.push_back(
      {segment_number(name).value_or(0), name, identity.size_bytes, identity.allocated_bytes});
  const PayloadContext payloads;
  ExplainRows rows(shown, request.offset, sink, identity.size_bytes);
  Explainer explainer(payloads, rows, findings);
  VARVE_TRY(walk_one_segment(map, 0, options, explainer));
  return explainer.verdict();
}

bool is_small_file(std::string_view name) {
  return name == k_schema_name || name == k_pointer_name || name == k_manifest_name;
}

}  // namespace

Confidence detect_member(io::FileSystem& files, const std::string& path) {
  const std::string name = io::split_path(path).name;
  const auto file = files.open_file(path, io::OpenMode::read);
  if (!file) {
    return Confidence::none;
  }
  if (!segment_number(name)) {
    return is_small_file(name) ? Confidence::by_name : Confidence::none;
  }
  // Only with the name: any 16 bytes can be the header of a frame.
  std::byte header[k_header_bytes];
  const auto got = (*file)->read_at(header, 0);
  const bool begins =
      got && *got == k_header_bytes &&
      check_header(decode_header(header), k_large_segment_bytes).kind != UnitKind::invalid;
  return begins ? Confidence::by_content : Confidence::by_name;
}

Result<ScanSummary> explain_member(io::FileSystem& files, const std::string& path,
                                   const ExplainRequest& request, const OpenOptions& options,
                                   ExplainSink& sink, FindingSink& findings) {
  const io::SplitPath split = io::split_path(path);
  VARVE_ASSIGN(const io::FileIdentity identity, files.identity_of(path));
  VARVE_TRY(model::check_offset(request, identity.size_bytes, ""));
  ScanSummary summary;
  if (is_small_file(split.name)) {
    VARVE_ASSIGN(const auto directory, files.open_directory(split.parent));
    VARVE_ASSIGN(const auto text, read_small_file(*directory, split.name));
    if (text) {
      ExplainRows rows("", request.offset, sink);
      explain_small_file(rows, split.name, "text", *text);
    }
    return summary;
  }
  WalkOptions walk;
  walk.policy = Policy::report;
  walk.max_unit_bytes = options.max_memory_bytes;
  VARVE_ASSIGN(summary.verdict, explain_loose_segment(files, split.parent, split.name, "", request,
                                                      walk, sink, findings));
  return summary;
}

// Every generation there is, where none is known to be the live one.
Result<void> ArenaView::explain_generations(
    const ExplainRequest& request, ExplainSink& sink, FindingSink& findings, ScanSummary& summary,
    const std::function<bool(const std::string&, std::uint64_t)>& wanted) {
  std::vector<std::string> prefixes;
  if (map_.arena_has_segments) {
    prefixes.emplace_back();
  }
  for (const Generation& generation : map_.generations) {
    prefixes.push_back(generation.name + "/");
  }
  for (const std::string& prefix : prefixes) {
    const std::string directory_path = map_.arena->path() + "/" + prefix;
    VARVE_ASSIGN(const auto directory, files_.open_directory(directory_path));
    VARVE_ASSIGN(auto entries, directory->list());
    std::ranges::sort(entries, {}, [](const io::DirectoryEntry& entry) {
      return std::pair(segment_number(entry.name), entry.name);
    });
    for (const io::DirectoryEntry& entry : entries) {
      const std::string shown = map_.arena_prefix + prefix + entry.name;
      if (segment_number(entry.name) && entry.identity.type == io::FileType::regular &&
          wanted(shown, entry.identity.size_bytes)) {
        VARVE_ASSIGN(const Verdict verdict,
                     explain_loose_segment(files_, directory_path, entry.name, shown, request,
                                           walk_options(Policy::report, 1), sink, findings));
        summary.verdict = worse(summary.verdict, verdict);
      }
    }
  }
  return {};
}

Result<ScanSummary> ArenaView::explain(const ExplainRequest& request, ExplainSink& sink,
                                       FindingSink& findings) {
  ScanSummary summary;
  summary.verdict = report_structure(findings);
  std::optional<std::uint64_t> longest;  // of the selected files
  bool stopped = false;
  const auto wanted = [&](const std::string& path, std::uint64_t bytes) {
    const bool is = model::selects_file(request.file, path);
    longest = is ? std::max(longest.value_or(0), bytes) : longest;
    return is && !stopped;
  };

  std::vector<SmallFile> small;
  if (!map_.arena_prefix.empty() || map_.store_is_arena) {
    small.push_back({map_.store.get(), k_schema_name, std::string(k_schema_name),
                     "the store's schema (section 1.1)"});
  }
  small.push_back({map_.arena.get(), k_pointer_name,
                   map_.arena_prefix + std::string(k_pointer_name),
                   "the live generation's name (section 1.3)"});
  if (map_.live) {
    small.push_back({map_.live.get(), k_manifest_name,
                     map_.live_prefix + std::string(k_manifest_name),
                     "the arena's version and segment size (section 1.2)"});
  }
  for (const SmallFile& file : small) {
    VARVE_ASSIGN(auto text, read_small_file(*file.directory, file.name));
    if (file.name == k_pointer_name && map_.live) {  // it may name a later generation by now
      text = map_.pointer_present ? std::optional(map_.pointer) : std::nullopt;
    }
    if (!text || !wanted(file.path, text->size())) {
      continue;
    }
    ExplainRows rows(file.path, request.offset, sink);
    explain_small_file(rows, file.name, file.meaning, *text);
    summary.rows += rows.count();
    stopped = rows.stopped();
  }
  WalkOptions options = walk_options(Policy::report, 1);
  if (map_.starts_with_checkpoint()) {
    VARVE_ASSIGN(const io::FileIdentity file, map_.live->identity_of(k_document_checkpoint_name));
    if (wanted(map_.checkpoint_path(), file.size_bytes)) {
      ExplainRows rows(map_.checkpoint_path(), request.offset, sink, file.size_bytes);
      VARVE_ASSIGN(const Verdict verdict,
                   explain_checkpoint(map_, payloads_, options.max_unit_bytes, rows, findings));
      summary.verdict = worse(summary.verdict, verdict);
      summary.rows += rows.count();
      stopped = rows.stopped();
    }
  }
  for (std::size_t i = 0; map_.live && i < map_.segments.size(); ++i) {
    const std::string path = map_.segment_path(map_.segments[i]);
    if (!wanted(path, map_.segments[i].file_bytes)) {
      continue;
    }
    ExplainRows rows(path, request.offset, sink, map_.segments[i].file_bytes);
    Explainer explainer(payloads_, rows, findings);
    VARVE_TRY(walk_one_segment(map_, i, options, explainer));
    summary.verdict = worse(summary.verdict, explainer.verdict());
    summary.rows += rows.count();
    stopped = rows.stopped();
  }
  if (!map_.live) {
    VARVE_TRY(explain_generations(request, sink, findings, summary, wanted));
  }
  if (!longest) {
    return fail(ErrorCode::invalid_argument, reasons::k_not_found,
                "the store has no file " + request.file, map_.path);
  }
  VARVE_TRY(model::check_offset(request, *longest, map_.path));
  return summary;
}

}  // namespace varve::arena
