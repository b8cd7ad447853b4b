// SPDX-License-Identifier: MIT OR Apache-2.0
// Steps 1 to 8 of section 10: what can be said of a segment from its header and size alone.
#include <algorithm>
#include <cstring>
#include <string>

#include "base/endian.hpp"
#include "jss/codec/footer.hpp"
#include "jss/read/frame_search.hpp"
#include "jss/read/segment_file.hpp"

namespace varve::jss {

namespace {

// How often the header of a file that is being written is read until it agrees with its end.
constexpr int k_most_looks = 8;
// The header of the collection index has 32 bits for the size of its body. Twice that leaves room
// for whatever an encoder adds.
constexpr std::uint64_t k_most_collection_bytes = std::uint64_t{2} << 32;

// What steps 5 to 8 ask of a header.
struct HeaderRule {
  bool holds;
  const char* message;
  Number expected;
  Number actual;
};

std::optional<HeaderRule> first_broken_layout_rule(const Header& h, std::uint64_t size) {
  const auto number = [](std::uint64_t v) { return Number::decimal(v); };
  const HeaderRule rules[] = {
      {h.footer_offset >= k_header_bytes, "footer_offset points inside the header",
       number(k_header_bytes), number(h.footer_offset)},
      {h.footer_offset <= size, "footer_offset is past the end of the file", number(size),
       number(h.footer_offset)},
      {h.block_index_offset == h.footer_offset, "block_index_offset does not equal footer_offset",
       number(h.footer_offset), number(h.block_index_offset)},
      {h.block_index_offset <= h.did_bloom_offset, "did_bloom_offset points before the block index",
       number(h.block_index_offset), number(h.did_bloom_offset)},
      {h.did_bloom_offset <= h.block_did_bloom_offset,
       "block_did_bloom_offset points before the segment bloom filter", number(h.did_bloom_offset),
       number(h.block_did_bloom_offset)},
      {h.block_did_bloom_offset <= h.collection_index_offset,
       "collection_index_offset points before the block bloom filters",
       number(h.block_did_bloom_offset), number(h.collection_index_offset)},
      {h.collection_index_offset <= size, "collection_index_offset is past the end of the file",
       number(size), number(h.collection_index_offset)},
      // Of step 19, ahead of the checksum, which would run over all that follows.
      {size - h.collection_index_offset <= k_most_collection_bytes,
       "the file extends past the largest possible collection index",
       number(h.collection_index_offset + k_most_collection_bytes), number(size)},
  };
  for (const HeaderRule& rule : rules) {
    if (!rule.holds) {
      return rule;
    }
  }
  return std::nullopt;
}

Finding header_finding(const char* code, const std::string& name, std::string message) {
  return make_finding(code, k_stage_open, name, 0, k_header_bytes, "header", std::move(message));
}

// Steps 4 to 8 of a file whose header is there and begins with the magic.
std::optional<Finding> check_sealed(const Header& h, const std::optional<HeaderRule>& broken,
                                    const std::string& name) {
  if (h.version != k_version) {
    Finding finding = header_finding(k_invalid_footer, name,
                                     h.version > k_version
                                         ? "this build does not support the file's format version"
                                         : "version 0 is invalid");
    finding.verdict = h.version > k_version ? Verdict::unknown : Verdict::damaged;
    finding.expected = Number::decimal(k_version);
    finding.actual = Number::decimal(h.version);
    return finding;
  }
  if (broken) {
    Finding finding = header_finding(k_invalid_footer, name, broken->message);
    finding.expected = broken->expected;
    finding.actual = broken->actual;
    return finding;
  }
  return std::nullopt;
}

// An active header is all zeros behind the magic and nobody reads it.
void note_dirty_active_header(SegmentHead& head, const std::string& name) {
  const auto first = std::find_if(head.raw.begin() + k_checksum_from, head.raw.end(),
                                  [](std::byte b) { return b != std::byte{0}; });
  if (first == head.raw.end()) {
    return;
  }
  Finding finding = header_finding(
      "active-header-not-zero", name,
      "the checksum field marks the segment as active, but a later header field is not zero");
  finding.severity = Severity::warning;
  finding.offset = static_cast<std::uint64_t>(first - head.raw.begin());
  finding.length = 1;
  finding.expected = Number::hex8(0);
  finding.actual = Number::hex8(base::u8(*first));
  head.oddities.push_back(std::move(finding));
}

}  // namespace

SegmentHead parse_head(base::ByteSpan first_bytes, std::uint64_t size_bytes,
                       const std::string& name) {
  SegmentHead head;
  head.raw_bytes = std::min<std::uint64_t>(first_bytes.size(), k_header_bytes);
  std::copy_n(first_bytes.begin(), head.raw_bytes, head.raw.begin());
  head.magic_holds = head.raw_bytes >= k_magic.size() &&
                     std::memcmp(head.raw.data(), k_magic.data(), k_magic.size()) == 0;
  if (head.raw_bytes < k_header_bytes) {
    head.fault = header_finding(k_corrupt_segment, name, "the file is shorter than a header");
    head.fault->length = head.raw_bytes;
    head.fault->expected = Number::decimal(k_header_bytes);
    head.fault->actual = Number::decimal(head.raw_bytes);
    return head;
  }
  head.header = load_header(head.raw.data());
  const Header& h = head.header;
  const auto broken = first_broken_layout_rule(h, size_bytes);
  head.layout_holds = !broken;
  if (!head.magic_holds) {
    head.fault = header_finding(k_corrupt_segment, name, "the file does not begin with \"jss0\"");
    head.fault->length = k_magic.size();
    head.fault->expected = Number::hex32(base::u32be(base::as_bytes(k_magic).data()));
    head.fault->actual = Number::hex32(base::u32be(head.raw.data()));
    return head;
  }
  // A zero checksum means active, unless the rest of the header describes a sealed file: then the
  // checksum was lost, and the comparison with the computed one will say so.
  if (h.checksum == 0 && (broken || h.version != k_version)) {
    head.state = SegmentState::active;
    note_dirty_active_header(head, name);
    return head;
  }
  head.fault = check_sealed(h, broken, name);
  if (!head.fault) {
    head.state = SegmentState::sealed;
  }
  return head;
}

namespace {

// As much of a file as is searched for blocks whenever it is opened.
constexpr std::uint64_t k_look_bytes = std::uint64_t{64} << 20;

// Whether the header of a sealed segment stands at `offset`, but for its beginning. With the magic
// it is that of another file, which this one holds.
Result<bool> was_pushed_to(const SegmentFile& file, std::uint64_t offset) {
  std::array<std::byte, k_header_bytes> raw;
  VARVE_TRY(file.read(raw, offset));
  const SegmentHead head = parse_head(raw, file.size() - offset, file.name());
  return head.layout_holds && !head.magic_holds;
}

// Whether the blocks are those of the known version: one stands right behind the header, or was
// pushed away together with the rest of the header, or only others follow it. A later version may
// hold one anywhere else.
Result<bool> has_known_blocks(const SegmentFile& file, FrameSearch& search, FrameProver& prover) {
  VARVE_ASSIGN(const Hunt hunt,
               hunt_frame(file, k_first_frame_offset, std::min(file.size(), k_look_bytes),
                          WalkPolicy::report, prover, search.budget()));
  if (!hunt.frame || hunt.frame->offset == k_first_frame_offset) {
    return hunt.frame.has_value();
  }
  VARVE_ASSIGN(const bool pushed, was_pushed_to(file, hunt.frame->offset - k_first_frame_offset));
  return pushed ? Result<bool>(true) : search.go_on_to_end(hunt.frame->end());
}

// Another version means another format, of which nothing can be said. But the field may be hurt:
// the header lacks bytes and another field stands there; or the checksum, which covers the field,
// holds with the known version; or it holds with neither, and the blocks are those of the known
// version.
Result<void> look_behind_version(const SegmentFile& file, SegmentHead& head) {
  if (!head.fault || head.fault->verdict != Verdict::unknown) {
    return {};
  }
  FrameProver prover(file, k_max_body_bytes);
  FrameSearch search(file, file.size(), WalkPolicy::report, prover);
  search.budget() = HuntBudget(std::min(file.size(), k_look_bytes));
  VARVE_ASSIGN(const auto early, search.in_header());
  if (early) {
    head.fault->verdict = Verdict::damaged;
    head.fault->message = "bytes are missing from the header, and the version field is invalid";
    return {};
  }
  if (head.layout_holds) {
    VARVE_ASSIGN(const std::uint64_t as_stored, metadata_checksum(file, head));
    if (as_stored == head.header.checksum) {
      return {};
    }
    SegmentHead known = head;
    base::store_le(known.raw.data() + k_version_offset, k_version);
    VARVE_ASSIGN(const std::uint64_t computed, metadata_checksum(file, known));
    if (computed == head.header.checksum) {
      head.fault->verdict = Verdict::damaged;
      head.fault->message =
          "the version field is damaged: the header and footer checksum matches with version 1";
      return {};
    }
  }
  VARVE_ASSIGN(const bool known_blocks, has_known_blocks(file, search, prover));
  if (known_blocks) {
    head.fault->verdict = Verdict::damaged;
    head.fault->message =
        "the version field and other header or footer bytes are damaged: the checksum does not "
        "match, and the blocks are in version 1 format";
  }
  return {};
}

// Whether a seal came between the look at the file's size and now. Neither of its writes is one
// step to a reader: the size may be that of half a footer, and the header half that of before. The
// file's time need not tell, for it is set when a write begins.
Result<bool> is_outdated(const SegmentFile& file, const SegmentHead& head) {
  if (head.state == SegmentState::active && head.oddities.empty()) {
    return false;  // true of any size that the file had
  }
  VARVE_ASSIGN(const bool touched, file.touched());
  if (touched) {
    return true;
  }
  auto now = head.raw;
  VARVE_TRY(file.read(std::span(now).first(head.raw_bytes), 0));
  return now != head.raw;
}

}  // namespace

Result<SegmentHead> read_head(SegmentFile& file) {
  for (int looks = 1;; ++looks) {
    std::array<std::byte, k_header_bytes> raw;
    const std::size_t n = static_cast<std::size_t>(std::min(file.size(), k_header_bytes));
    VARVE_TRY(file.read(std::span(raw).first(n), 0));
    SegmentHead head = parse_head(base::ByteSpan(raw).first(n), file.size(), file.name());
    VARVE_ASSIGN(const bool outdated, is_outdated(file, head));
    if (outdated && looks < k_most_looks) {
      VARVE_TRY(file.observe_end());
      continue;
    }
    VARVE_TRY(look_behind_version(file, head));
    return head;
  }
}

}  // namespace varve::jss
