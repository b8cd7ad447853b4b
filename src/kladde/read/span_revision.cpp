// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/read/span_revision.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/cursor.hpp"
#include "kladde/payload/span_types.hpp"
#include "kladde/read/newer.hpp"
#include "kladde/read/reader.hpp"

namespace varve::kladde {

namespace {

constexpr std::uint64_t k_bytes_per_span = 96;  // in memory

class SpanProbe {
 public:
  SpanProbe(PageReader& pages, const Slots& slots, unsigned slot, std::uint64_t max_memory_bytes)
      : pages_(pages),
        slots_(slots),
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
    VARVE_ASSIGN(SpanTree tree, SpanTree::read(pages_, slots_, slot_, max_memory_bytes_));
    if (!tree.decodes()) {
      return SpanEvidence::none;
    }
    const auto schema = tree.follow(header_.schema_table);
    if (schema) {
      VARVE_ASSIGN(const base::Bytes table, bytes_of(*schema));
      const auto types = decode_span_types(table);
      if (types && types->fingerprint == header_.root_fingerprint) {
        return SpanEvidence::proven;
      }
    }
    if (std::ranges::count(tree.faults(), Verdict::damaged, &Finding::verdict) != 0 &&
        !tree.is_complete()) {
      return SpanEvidence::parses_in_part;
    }
    if (!schema || !tree.follow(header_.root_allocation) ||
        !tree.follow(header_.consolidator_state)) {
      return SpanEvidence::none;
    }
    VARVE_ASSIGN(const bool is_lost, has_bad_page(*schema));
    return is_lost ? SpanEvidence::parses_without_schema : SpanEvidence::parses;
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

  Result<bool> has_bad_page(const std::vector<SpanEntry>& chain) {
    for (const SpanEntry& span : chain) {
      const std::uint64_t number = span.address / k_page_bytes;
      if (span.form == SpanEntry::Form::zero || number < k_first_free_page) {
        continue;
      }
      if (number >= pages_.page_count()) {
        return true;
      }
      VARVE_ASSIGN(const base::ByteSpan page, pages_.page(number));
      if (!decode_page(page)) {
        return true;
      }
    }
    return false;
  }

  // Empty if the chain is too long for a schema or lies outside the file.
  Result<base::Bytes> bytes_of(const std::vector<SpanEntry>& chain) {
    base::Bytes bytes;
    base::ByteWriter out(bytes);
    for (const SpanEntry& span : chain) {
      const std::uint64_t number = span.address / k_page_bytes;
      if (bytes.size() + span.length > k_max_span_schema_bytes || number >= pages_.page_count()) {
        return base::Bytes();
      }
      if (span.form == SpanEntry::Form::zero) {
        out.zeros(span.length);
        continue;
      }
      if (span.address % k_page_bytes + span.length > k_page_bytes) {
        return base::Bytes();
      }
      VARVE_ASSIGN(const base::ByteSpan page,
                   number == slot_ ? Result<base::ByteSpan>(slot_bytes_) : pages_.page(number));
      out.bytes(page.subspan(span.address % k_page_bytes, span.length));
    }
    return bytes;
  }

  PageReader& pages_;
  const Slots& slots_;
  unsigned slot_;
  base::ByteSpan slot_bytes_;
  const Header& header_;
  std::size_t content_bytes_;
  std::uint64_t max_memory_bytes_;
};

}  // namespace

Finding unknown_in_span_file(std::uint64_t offset, const std::string& what) {
  Finding finding = aside(Severity::error, word::revision, offset,
                          what + "; the file may use a later form of the span revision");
  finding.verdict = Verdict::unknown;
  return finding;
}

Finding newer_in_span_file(std::uint64_t offset, const std::string& what) {
  Finding finding = unknown_in_span_file(offset, what);
  finding.is_newer = true;
  return finding;
}

Finding bad_span_page(const Header& header, std::uint64_t page, const Fault& fault) {
  Finding finding = page_finding(
      0, "page", fault,
      "page " + std::to_string(page) + ", which the header reaches, is corrupt or missing");
  finding.offset = page * k_page_bytes;  // an entry can name a page that no PageNumber can
  finding.index = page;
  return classify_page(std::move(finding), header, fault);
}

Result<SpanTree> SpanTree::read(PageReader& pages, const Slots& slots, unsigned slot,
                                std::uint64_t max_memory_bytes) {
  const Header& header = slots.slot[slot].header;
  SpanTree tree;
  tree.take(slot, header.epoch,
            base::ByteSpan(slots.bytes[slot])
                .subspan(k_slot_content_offset, slots.slot[slot].content_bytes));
  while (tree.decodes_ && !tree.waiting_.empty()) {
    const std::uint64_t number = tree.waiting_.back();
    tree.waiting_.pop_back();
    const std::uint64_t held = tree.spans_.size() + tree.waiting_.size() + tree.faults_.size();
    if (held * k_bytes_per_span > max_memory_bytes) {
      Finding limit = aside(Severity::error, word::limit, 0, "the span table exceeds --max-memory");
      limit.verdict = Verdict::unknown;
      tree.lose(std::move(limit));
      break;
    }
    if (number < k_first_free_page || number >= pages.page_count() || !tree.pages_.insert(number)) {
      tree.lose(bad_span_page(header, number, {word::not_a_tree, 0, {}, {}}));
      continue;
    }
    VARVE_ASSIGN(const base::ByteSpan page, pages.page(number));
    tree.visit(header, static_cast<PageNumber>(number), page);
  }
  return tree;
}

void SpanTree::visit(const Header& header, PageNumber number, base::ByteSpan page) {
  const auto view = expect_page(page, k_kind_table, header.epoch);
  if (view) {
    take(number, view->epoch, view->content);
    return;
  }
  const base::Bytes corrected = with_bit_corrected(page);
  if (const auto original = expect_page(corrected, k_kind_table, header.epoch)) {
    faults_.push_back(bad_span_page(header, number, view.error()));
    take(number, original->epoch, original->content);
  } else {
    lose(bad_span_page(header, number, view.error()));
  }
}

void SpanTree::lose(Finding fault) {
  is_complete_ = false;
  faults_.push_back(std::move(fault));
}

void SpanTree::take(PageNumber page, std::uint64_t epoch, base::ByteSpan content) {
  const auto table = decode_span_table(content, content_address(page));
  if (!table) {
    decodes_ = false;
    lose(unknown_in_span_file(content_address(page), "a table page does not decode"));
    return;
  }
  waiting_.insert(waiting_.end(), table->children.begin(), table->children.end());
  bool has_repeats = false;
  for (const SpanEntry& entry : table->entries) {
    const auto [found, fresh] = spans_.try_emplace(entry.id, Newest{entry, epoch, false});
    if (!fresh && found->second.epoch == epoch) {
      has_repeats = true;
    } else if (found->second.epoch < epoch) {
      found->second = {entry, epoch, false};
    }
  }
  if (has_repeats) {
    lose(unknown_in_span_file(content_address(page), "a span has two entries in one epoch"));
  }
}

std::optional<std::vector<SpanEntry>> SpanTree::follow(std::uint64_t id) {
  std::vector<SpanEntry> chain;
  while (id != 0) {
    const auto found = spans_.find(id);
    if (found == spans_.end() || std::exchange(found->second.reached, true)) {
      return std::nullopt;
    }
    chain.push_back(found->second.entry);
    id = chain.back().next;
  }
  return chain;
}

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
  VARVE_ASSIGN(const SpanEvidence evidence,
               SpanProbe(pages, newest, *newest.governing, max_memory_bytes).run());
  const unsigned older = 1 - *newest.governing;
  if (evidence != SpanEvidence::parses_in_part || !newest.slot[older].valid()) {
    return evidence;
  }
  VARVE_ASSIGN(const SpanEvidence of_older,
               SpanProbe(pages, newest, older, max_memory_bytes).run());
  return of_older == SpanEvidence::proven ? of_older : evidence;
}

}  // namespace varve::kladde
