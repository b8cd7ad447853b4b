// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/read/newer_search.hpp"

#include <algorithm>
#include <utility>

#include "io/skip_hole.hpp"
#include "tay/payload/newer_content.hpp"
#include "tay/payload/v2_records.hpp"
#include "tay/read/range_crc.hpp"
#include "tay/read/refusal.hpp"
#include "tay/read/window.hpp"
#include "tay/state/replay.hpp"

namespace varve::tay {

namespace {

class NewerSearch {
 public:
  using Found = Result<std::optional<Refusal>>;

  NewerSearch(const io::File& file, const Segment& segment, int store_version)
      : file_(file), segment_(segment), store_version_(store_version) {
    window_.open(file, segment.bytes());
    ranges_.open(file);
  }

  Found run(bool is_replayed) {
    std::uint64_t at = 0;
    for (const LogRun& run : segment_.runs) {
      VARVE_ASSIGN(auto newer, search_gap(at, run.begin));
      if (!newer && !is_replayed) {
        VARVE_ASSIGN(newer, search_run(run));
      }
      if (newer) {
        return newer;
      }
      at = run.end;
    }
    return search_gap(at, segment_.bytes());
  }

 private:
  static Refusal refusal_at(std::uint64_t offset, const RecordHeader& header) {
    Refusal out = semantic_refusal(RefusalKind::unsupported_semantics, "record_not_understood",
                                   "the record is intact, but this build does not understand it");
    out.offset = offset;
    out.length = header.frame_bytes();
    out.sequence = header.sequence;
    return out;
  }

  // Of an older epoch.
  Found search_run(const LogRun& run) {
    VARVE_TRY(read_run(file_, run, bytes_));
    std::optional<Refusal> out;
    for_each_record(bytes_, run.begin,
                    [&](const RecordHeader& header, std::uint64_t offset, ByteSpan payload) {
                      if (Event event; !read_v2_facts(header, payload, k_no_budget, event) &&
                                       is_newer_record(header, payload, store_version_)) {
                        out = refusal_at(offset, header);
                      }
                      return !out;
                    });
    return out;
  }

  // The first offset in [at, end) with a record's magic, or `end`.
  Result<std::uint64_t> find_magic(std::uint64_t at, std::uint64_t end) {
    while (at + k_record_frame_bytes <= end) {
      VARVE_ASSIGN(const ByteSpan view, window_.view(at, k_record_frame_bytes));
      const std::string_view text = base::as_text(view).substr(0, end - at);
      if (const std::size_t found = text.find(k_record_magic); found != std::string_view::npos) {
        return at + found;
      }
      VARVE_ASSIGN(at, io::skip_hole(file_, at + text.size() - (k_magic_bytes - 1), end));
    }
    return end;
  }

  // What lies within the length that an intact header gives is a payload, whatever it looks like.
  Found search_gap(std::uint64_t at, std::uint64_t end) {
    for (;;) {
      VARVE_ASSIGN(at, find_magic(at, end));
      if (at + k_record_frame_bytes > end) {
        return std::nullopt;
      }
      VARVE_ASSIGN(const ByteSpan head, window_.view(at, k_record_header_bytes));
      if (!has_matching_header_crc(head.data())) {
        ++at;
        continue;
      }
      const RecordHeader header = load_record_header(head.data());
      const RecordStatus status = decode_record_header(head).status;
      if (header.frame_bytes() > end - at) {  // cut off; before a run, it has lost bytes instead
        at = end == segment_.bytes() ? end : at + k_record_header_bytes;
        continue;
      }
      VARVE_ASSIGN(const bool is_newer, is_newer_at(at, header, status));
      if (is_newer) {
        return refusal_at(at, header);
      }
      at += header.frame_bytes();
    }
  }

  Result<bool> is_newer_at(std::uint64_t at, const RecordHeader& header, RecordStatus status) {
    VARVE_ASSIGN(const bool matches, ranges_.record_matches(at, header));
    if (!matches || status != RecordStatus::record) {
      return matches && status == RecordStatus::unsupported;
    }
    bytes_.resize(header.payload_length);
    VARVE_TRY(read_exactly(file_, at + k_record_header_bytes, bytes_));
    return is_newer_record(header, bytes_, store_version_);
  }

  const io::File& file_;
  const Segment& segment_;
  int store_version_;
  Window window_;
  RangeCrc ranges_;
  Bytes bytes_;
};

}  // namespace

Result<std::optional<Refusal>> find_unreached_newer_record(const Snapshot& snapshot,
                                                           const Examination& found) {
  for (std::size_t index = 0; index < found.segments.size() + found.older.size(); ++index) {
    const Segment& segment = segment_at(found, index);
    const bool is_replayed = index < found.segments.size();
    if (is_replayed && !segment.hurt) {
      continue;
    }
    VARVE_ASSIGN(const auto file, open_segment(snapshot, found, index));
    VARVE_ASSIGN(auto newer, NewerSearch(*file, segment, snapshot.version).run(is_replayed));
    if (newer) {
      newer->segment_id = segment.id;
      newer->file = segment_path_at(snapshot, found, index);
      return newer;
    }
  }
  return std::nullopt;
}

}  // namespace varve::tay
