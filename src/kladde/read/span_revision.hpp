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

inline constexpr const char* k_no_known_span_schema =
    "the file appears to use the span revision of kladde and has no schema that this build knows; "
    "open it with the program that wrote it";

// For bytes whose checksum matches but which break a rule. The revision is still changing under
// one version, so the verdict is unknown.
Finding unknown_in_span_file(std::uint64_t offset, const std::string& what);
// The same for a record or a descriptor that does not decode, which is newer data.
Finding newer_in_span_file(std::uint64_t offset, const std::string& what);
// For a page that `header` reaches.
Finding bad_span_page(const Header& header, std::uint64_t page, const Fault& fault);

// The newest entry of every span, in the table pages below one valid slot.
class SpanTree {
 public:
  // Reads through a page with one flipped bit and skips other bad ones; each is a fault. Stops at
  // a table that does not decode.
  static Result<SpanTree> read(PageReader& pages, const Slots& slots, unsigned slot,
                               std::uint64_t max_memory_bytes);

  const std::vector<Finding>& faults() const { return faults_; }
  // False if entries are missing or ambiguous, so that a chain may show outdated spans.
  bool is_complete() const { return is_complete_; }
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
  void visit(const Header& header, PageNumber number, base::ByteSpan page);
  void take(PageNumber page, std::uint64_t epoch, base::ByteSpan content);
  void lose(Finding fault);

  std::map<std::uint64_t, Newest> spans_;
  std::vector<std::uint64_t> waiting_;
  PageSet pages_;
  std::vector<Finding> faults_;
  bool is_complete_ = true;
  bool decodes_ = true;
};

enum class SpanEvidence : std::uint8_t {
  none,
  // The table and its chains are valid, or the journal begins as only that revision's does. A small
  // file of the allocation design can pass for that by chance.
  parses,
  // The same for the table and its chains, and a page of the schema is corrupt or missing.
  parses_without_schema,
  // A table page is corrupt or missing, and the others decode.
  parses_in_part,
  // The schema chain has the header's fingerprint.
  proven,
};

// Examines the newest header, also one with a single corrupt byte, and the older one if a table
// page is lost. Errors are those of reading.
Result<SpanEvidence> find_span_evidence(PageReader& pages, const Slots& slots,
                                        std::uint64_t max_memory_bytes);

}  // namespace varve::kladde
