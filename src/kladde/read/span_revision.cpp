// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/read/span_revision.hpp"

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "base/cursor.hpp"
#include "kladde/payload/fingerprint.hpp"
#include "kladde/read/reader.hpp"

namespace varve::kladde {

namespace {

constexpr std::size_t k_max_span_schema_bytes = std::size_t{1} << 20;
constexpr std::uint64_t k_bytes_per_span = 96;  // in memory

// Undoes the zigzag encoding, modulo 2^64.
std::uint64_t signed_delta(std::uint64_t zigzag) { return (zigzag >> 1) ^ (~(zigzag & 1) + 1); }

struct Span {
  std::uint64_t epoch = 0;
  std::uint64_t address = 0;  // 0 for a span of zeros
  std::uint64_t length = 0;
  std::uint64_t next = 0;
  bool reached = false;
};

class SpanProbe {
 public:
  SpanProbe(PageReader& pages, const Slots& slots, unsigned slot, std::uint64_t max_memory_bytes)
      : pages_(pages),
        slot_(slot),
        slot_bytes_(slots.bytes[slot]),
        header_(slots.slot[slot].header),
        content_bytes_(slots.slot[slot].content_bytes),
        max_memory_bytes_(max_memory_bytes) {}

  Result<SpanEvidence> run() {
    const bool has_chains = header_.root_allocation != 0 || header_.schema_table != 0;
    if (!has_chains) {
      return content_bytes_ == 1 ? first_record() : SpanEvidence::none;
    }
    VARVE_ASSIGN(const bool decodes, read_tree());
    if (!decodes) {
      return SpanEvidence::none;
    }
    const auto schema = follow(header_.schema_table);
    if (schema) {
      VARVE_ASSIGN(const base::Bytes table, bytes_of(*schema));
      if (span_fingerprint(table) == header_.root_fingerprint) {
        return SpanEvidence::proven;
      }
    }
    return schema && follow(header_.root_allocation) && follow(header_.consolidator_state)
               ? SpanEvidence::parses
               : SpanEvidence::none;
  }

 private:
  // Before the first flush the value is empty, so the first record is a splice that removes
  // nothing (02 00), the same with external bytes (00 00 01 02 00), or a seal (00 00 00).
  Result<SpanEvidence> first_record() {
    const PageNumber first = header_.journal_pointer;
    if (first < k_first_free_page || first >= pages_.page_count()) {
      return SpanEvidence::none;
    }
    VARVE_ASSIGN(const base::ByteSpan page, pages_.page(first));
    base::ByteCursor cursor(page);
    const std::uint64_t length = cursor.varint().value_or(0);
    const std::size_t begin = cursor.position();
    const auto opening = cursor.u16be();
    bool matches = false;
    if (opening == 0x0200) {
      const std::uint64_t inserted = cursor.varint().value_or(0);
      matches = inserted > 0 && inserted < length && cursor.position() - begin + inserted <= length;
    } else if (opening == 0 && length > 3) {
      const auto escape = cursor.u8();
      matches = escape == 0 || (escape == 1 && cursor.u16be() == 0x0200);
    }
    return matches ? SpanEvidence::parses : SpanEvidence::none;
  }

  // False if a valid page has no span table. Corrupt pages are skipped: the rest may still prove
  // the revision.
  Result<bool> read_tree() {
    if (!take(slot_, header_.epoch, slot_bytes_.subspan(k_slot_content_offset, content_bytes_))) {
      return false;
    }
    PageSet seen;
    while (!waiting_.empty() && spans_.size() * k_bytes_per_span <= max_memory_bytes_) {
      const std::uint64_t number = waiting_.back();
      waiting_.pop_back();
      if (number < k_first_free_page || number >= pages_.page_count() || !seen.insert(number)) {
        continue;
      }
      VARVE_ASSIGN(const base::ByteSpan page, pages_.page(number));
      const auto view = expect_page(page, k_kind_table, header_.epoch);
      if (view && !take(static_cast<PageNumber>(number), view->epoch, view->content)) {
        return false;
      }
    }
    return true;
  }

  bool take(PageNumber page, std::uint64_t epoch, base::ByteSpan content) {
    base::ByteCursor cursor(content);
    for (std::uint64_t child = 0;;) {
      const auto delta = cursor.varint();
      if (!delta) {
        return false;
      }
      if (*delta == 0) {
        break;
      }
      waiting_.push_back(child += *delta);
    }
    std::uint64_t id = 0;
    std::uint64_t end = 0;
    while (!cursor.at_end()) {
      const std::uint64_t delta = cursor.varint().value_or(0);
      if (delta == 0 || delta >= k_max_u32 - id) {
        return false;
      }
      id += delta;
      auto span = entry(cursor, content_address(page), id, end);
      if (!span) {
        return false;
      }
      span->epoch = epoch;
      const auto [found, fresh] = spans_.try_emplace(id, *span);
      if (!fresh && found->second.epoch < epoch) {
        found->second = *span;
      }
    }
    return true;
  }

  // An entry after its id. `end` is where the page's previous Ref ended.
  static std::optional<Span> entry(base::ByteCursor& cursor, std::uint64_t content_at,
                                   std::uint64_t id, std::uint64_t& end) {
    const auto tag = cursor.u8();
    if (!tag) {
      return std::nullopt;
    }
    const unsigned form = *tag >> 1U;
    Span span;
    span.length = form >= 2 ? form - 1 : cursor.varint().value_or(0);
    if (span.length == 0 || span.length > (form == 0 ? k_max_page_content : k_max_u32)) {
      return std::nullopt;
    }
    if (form == 0) {
      const auto delta = cursor.varint();
      span.address = end + signed_delta(delta.value_or(0));
      end = span.address + span.length;
      const std::uint64_t in_page = span.address % k_page_bytes;
      if (!delta || span.address < k_first_free_page * k_page_bytes || in_page < k_content_offset ||
          in_page + span.length > k_content_offset + k_max_page_content) {
        return std::nullopt;
      }
    } else if (form >= 2) {
      span.address = content_at + cursor.position();
      if (!cursor.skip(span.length)) {
        return std::nullopt;
      }
    }
    const auto next = (*tag & 1U) != 0 ? std::optional<std::uint64_t>(2) : cursor.varint();
    if (!next) {
      return std::nullopt;
    }
    span.next = *next == 0 ? 0 : id + signed_delta(*next);
    return span;
  }

  // The spans of a chain; nullopt if one is missing or was reached before.
  std::optional<std::vector<Span>> follow(std::uint64_t id) {
    std::vector<Span> chain;
    while (id != 0) {
      const auto found = spans_.find(id);
      if (found == spans_.end() || std::exchange(found->second.reached, true)) {
        return std::nullopt;
      }
      chain.push_back(found->second);
      id = found->second.next;
    }
    return chain;
  }

  // Empty if the chain is too long for a schema or lies outside the file.
  Result<base::Bytes> bytes_of(const std::vector<Span>& chain) {
    base::Bytes bytes;
    base::ByteWriter out(bytes);
    for (const Span& span : chain) {
      const std::uint64_t number = span.address / k_page_bytes;
      if (bytes.size() + span.length > k_max_span_schema_bytes || number >= pages_.page_count()) {
        return base::Bytes();
      }
      if (span.address == 0) {
        out.zeros(span.length);
        continue;
      }
      VARVE_ASSIGN(const base::ByteSpan page,
                   number == slot_ ? Result<base::ByteSpan>(slot_bytes_) : pages_.page(number));
      out.bytes(page.subspan(span.address % k_page_bytes, span.length));
    }
    return bytes;
  }

  PageReader& pages_;
  unsigned slot_;
  base::ByteSpan slot_bytes_;
  const Header& header_;
  std::size_t content_bytes_;
  std::uint64_t max_memory_bytes_;
  std::vector<std::uint64_t> waiting_;  // table pages
  std::map<std::uint64_t, Span> spans_;
};

}  // namespace

Result<SpanEvidence> find_span_evidence(PageReader& pages, const Slots& slots,
                                        std::uint64_t max_memory_bytes) {
  const auto is_corrupt = [&](unsigned slot) {
    const auto written = [](std::byte b) { return b != std::byte{0}; };
    const base::ByteSpan bytes = slots.bytes[slot];
    return !slots.slot[slot].valid() &&
           std::ranges::any_of(bytes.first(std::min(bytes.size(), k_magic.size())), written);
  };
  Slots repaired;
  const bool repair = is_corrupt(0) || is_corrupt(1);
  if (repair) {
    repaired = slots;
    mend_slots(repaired);
  }
  const Slots& newest = repair ? repaired : slots;
  if (!newest.governing) {
    return SpanEvidence::none;
  }
  return SpanProbe(pages, newest, *newest.governing, max_memory_bytes).run();
}

}  // namespace varve::kladde
