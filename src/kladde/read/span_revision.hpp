// SPDX-License-Identifier: MIT OR Apache-2.0
// Recognises the span revision, which has the magic, version, pages and journal framing of the
// allocation design but other table entries and records. Its file holds three linked lists of
// spans (value, schema, private), whose heads are the header's three ids.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "kladde/codec/span_codec.hpp"
#include "kladde/read/table_walker.hpp"

namespace varve::kladde {

// ErrorCode::unsupported, for bytes whose checksum matches and that this build cannot interpret.
// The revision is still changing, so they are not called damage.
std::unexpected<Error> unknown_in_span_file(const io::File& file, std::uint64_t offset,
                                            const std::string& what);
// ErrorCode::damaged, for a page that the header reaches.
std::unexpected<Error> bad_span_page(const io::File& file, std::uint64_t page, const Fault& fault);

// The newest entry of every span, in the table pages below one valid slot.
class SpanTree {
 public:
  // Skips bad pages and keeps the first fault; stops at a table that does not decode.
  static Result<SpanTree> read(PageReader& pages, const Slots& slots, unsigned slot,
                               std::uint64_t max_memory_bytes);

  const std::optional<Error>& fault() const { return fault_; }
  bool decodes() const { return decodes_; }
  const PageSet& pages() const { return pages_; }
  // The spans of a chain; nullopt if one is missing or belongs to a chain that was followed before.
  std::optional<std::vector<SpanEntry>> follow(std::uint64_t id);

 private:
  struct Newest {
    SpanEntry entry;
    std::uint64_t epoch = 0;
    bool reached = false;
  };
  void take(const io::File& file, PageNumber page, std::uint64_t epoch, base::ByteSpan content);
  void note(std::unexpected<Error> fault);

  std::map<std::uint64_t, Newest> spans_;
  std::vector<std::uint64_t> waiting_;
  PageSet pages_;
  std::optional<Error> fault_;
  bool decodes_ = true;
};

enum class SpanEvidence : std::uint8_t {
  none,
  // The table and its chains are valid, or the journal begins as only that revision's does. A small
  // file of the allocation design can pass for that by chance.
  parses,
  // The same for the table and its chains, and a page of the schema is corrupt or missing.
  parses_without_schema,
  // The schema chain has the header's fingerprint.
  proven,
};

// Examines the newest header, also one with a single corrupt byte. Errors are those of reading.
Result<SpanEvidence> find_span_evidence(PageReader& pages, const Slots& slots,
                                        std::uint64_t max_memory_bytes);

}  // namespace varve::kladde
