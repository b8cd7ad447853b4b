// SPDX-License-Identifier: MIT OR Apache-2.0
// The second half of deep verification: the sums over a segment.
#include <algorithm>
#include <string>

#include "jss/read/deep_verify.hpp"

namespace varve::jss {

void DeepVerifier::add(std::uint32_t index, const BlockCheck& check, FindingSink& findings) {
  for (const Finding& finding : check.findings) {
    findings.add(finding);
  }
  if (const IndexEntry& rows = check.bounds; rows.event_count != 0) {
    const auto report = [&](Severity severity, const char* code, const char* message,
                            std::uint64_t expected, std::uint64_t actual) {
      Finding finding = strict_finding(severity, code, segment_.file->name(), check.offset,
                                       check.length, "block", message, expected, actual);
      finding.index = index;
      findings.add(std::move(finding));
    };
    if (rows_ == 0) {
      bounds_ = rows;
    } else if (!deep_ && rows.min_seq <= bounds_.max_seq) {  // a trusted index was asked already
      report(Severity::error, "block-overlap",
             "the block begins at or below the last seq of the preceding blocks",
             bounds_.max_seq + 1, rows.min_seq);
    } else if (check.first_seq <= last_seq_) {
      report(Severity::warning, "rows-not-ascending",
             "the seq of the block's first row is not above that of the preceding row",
             last_seq_ + 1, check.first_seq);
    }
    bounds_.min_seq = std::min(bounds_.min_seq, rows.min_seq);
    bounds_.max_seq = std::max(bounds_.max_seq, rows.max_seq);
    bounds_.min_witnessed_at = std::min(bounds_.min_witnessed_at, rows.min_witnessed_at);
    bounds_.max_witnessed_at = std::max(bounds_.max_witnessed_at, rows.max_witnessed_at);
    last_seq_ = check.last_seq;
    rows_ += rows.event_count;
  }
  most_dids_ = std::max<std::uint64_t>(most_dids_, check.dids.size());
  for (const BlockCheck::NameCount& name : check.names) {
    name_rows_[name.id] += name.rows;
    name_occurs_[name.id] = true;
  }
  // The header's count spares the set its growth. It is not verified yet, so the size of the
  // file limits what a false count can cost.
  const std::uint64_t expected =
      std::min<std::uint64_t>(segment_.head.header.unique_did_count, segment_.file->size() / 16);
  if (!check.dids.empty() && DidSet::bytes_for(expected) <= max_memory_bytes_) {
    dids_.reserve(expected);
  }
  // The set of a large segment is not in any cache: ask for what comes a few keys later.
  constexpr std::size_t k_ahead = 12;
  for (std::size_t i = 0; i < check.dids.size(); ++i) {
    if (dids_.memory_bytes() > max_memory_bytes_) {
      dids_complete_ = false;
      break;
    }
    if (i + k_ahead < check.dids.size()) {
      dids_.prefetch(check.dids[i + k_ahead]);
    }
    dids_.insert(check.dids[i]);
  }
}

void DeepVerifier::finish(FindingSink& findings) {
  if (!deep_) {
    return;
  }
  if (complete_) {
    finish_totals(findings);
    finish_names(findings);
  }
  finish_strict(findings);
}

void DeepVerifier::finish_totals(FindingSink& findings) {
  const Header& h = segment_.head.header;
  const auto differ = [&](const std::string& message, std::uint64_t expected,
                          std::uint64_t actual) {
    findings.add(mismatch(0, k_header_bytes, "header", message, expected, actual));
  };
  if (rows_ != h.event_count) {
    differ("the header's event_count does not match the number of rows", h.event_count, rows_);
  }
  if (!dids_complete_) {
    Finding finding = make_finding(
        "limit", k_stage_verify, segment_.file->name(), 0, k_header_bytes, "header",
        "the distinct DIDs cannot be counted within the memory limit; raise --max-memory");
    finding.verdict = Verdict::unknown;
    findings.add(std::move(finding));
  } else if (dids_.size() != h.unique_did_count) {
    differ("the header's unique_did_count does not match the number of distinct DIDs",
           h.unique_did_count, dids_.size());
  }
  if (rows_ != 0) {
    compare_bounds(bounds_, h, "the header's bounds", differ);
  }
  if (!segment_.footer->did_bloom && dids_.size() != 0) {
    findings.add(mismatch(h.did_bloom_offset, 0, "segment bloom",
                          "the segment has DIDs but no bloom filter", dids_.size(), 0));
  }
}

void DeepVerifier::finish_names(FindingSink& findings) {
  const auto& entries = segment_.footer->collections->entries();
  const std::uint64_t at = segment_.head.header.collection_index_offset;
  const std::uint64_t length = segment_.file->size() - at;
  for (std::uint32_t id = 0; id < entries.size(); ++id) {
    const CollectionIndex::Entry& entry = entries[id];
    const auto differ = [&](const char* message, std::uint64_t expected, std::uint64_t actual) {
      Finding finding = mismatch(at, length, "collection index",
                                 std::string(message) + std::string(entry.name), expected, actual);
      finding.index = id;
      findings.add(std::move(finding));
    };
    if (const std::uint32_t first = ids_.at(entry.name); first != id) {
      differ("a name appears twice in the collection table: ", first, id);
    } else if (!name_occurs_[id]) {
      differ("no row uses this name from the collection table: ", 1, 0);
    } else if (is_sentinel(entry.name)) {
      if (entry.count != 0) {
        differ("a marker name has a nonzero count in the collection table: ", 0, entry.count);
      }
    } else if (name_rows_[id] != entry.count) {
      differ("a collection's count does not match its number of rows: ", entry.count,
             name_rows_[id]);
    }
  }
}

// What only a stricter checker asks: all of it is accepted by the reference.
void DeepVerifier::finish_strict(FindingSink& findings) {
  const Header& h = segment_.head.header;
  const Footer& footer = *segment_.footer;
  const std::string& name = segment_.file->name();
  const auto warn = [&](Severity severity, const char* code, std::uint64_t offset,
                        std::uint64_t length, const char* unit, const char* message,
                        std::uint64_t expected, std::uint64_t actual) {
    findings.add(
        strict_finding(severity, code, name, offset, length, unit, message, expected, actual));
  };
  std::uint64_t index_rows = 0;
  std::uint64_t frames_end = k_first_frame_offset;
  for (const IndexEntry& e : *footer.index) {
    index_rows += e.event_count;
    frames_end = e.offset + k_length_prefix_bytes + e.compressed_size;
  }
  if (index_rows != h.event_count) {
    warn(Severity::warning, "header-sum-differs", 0, k_header_bytes, "header",
         "the header's event_count does not match the sum in the block index", index_rows,
         h.event_count);
  }
  if (frames_end != h.footer_offset) {
    warn(Severity::warning, "bytes-between-frames", frames_end, h.footer_offset - frames_end,
         "hole", "unexpected bytes between the last frame and the footer", frames_end,
         h.footer_offset);
  }
  const std::uint64_t index_end = h.footer_offset + k_index_entry_bytes * h.block_count;
  if (index_end != h.did_bloom_offset) {
    warn(Severity::warning, "sections-not-gapless", index_end, h.did_bloom_offset - index_end,
         "hole", "unexpected bytes between the block index and the segment bloom filter", index_end,
         h.did_bloom_offset);
  }
  if (!complete_ || !dids_complete_) {
    return;
  }
  // A higher count is valid: a rewrite may keep the blooms of the rows that it dropped.
  if (footer.did_bloom && footer.did_bloom->count() < dids_.size()) {
    warn(Severity::warning, "bloom-count-differs", h.did_bloom_offset,
         h.block_did_bloom_offset - h.did_bloom_offset, "segment bloom",
         "the segment bloom filter counts fewer DIDs than the segment contains", dids_.size(),
         footer.did_bloom->count());
  }
  const std::uint64_t usual = bloom_parameters(std::max<std::uint64_t>(most_dids_, 1)).blob_bytes();
  if (h.block_count != 0 && footer.bloom_size_bytes != usual) {
    warn(Severity::note, "bloom-size-unusual", h.block_did_bloom_offset,
         k_bloom_region_header_bytes, "block blooms",
         "the block bloom filters differ in size from those that current writers produce", usual,
         footer.bloom_size_bytes);
  }
}

}  // namespace varve::jss
