// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/read/span_revision.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/cursor.hpp"
#include "kladde/payload/span_types.hpp"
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
      if (span.form != SpanEntry::Form::ref || number < k_first_free_page) {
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

std::unexpected<Error> unknown_in_span_file(const io::File& file, std::uint64_t offset,
                                            const std::string& what) {
  auto error = fail(ErrorCode::unsupported, word::revision,
                    what + "; the file may use a later form of the span revision", file.path());
  error.error().offset = offset;
  return error;
}

std::unexpected<Error> bad_span_page(const io::File& file, std::uint64_t page, const Fault& fault) {
  auto error =
      fail(ErrorCode::damaged, fault.word,
           "page " + std::to_string(page) + ", which the header reaches, is corrupt or missing",
           file.path());
  error.error().offset = page * k_page_bytes;
  error.error().length = k_page_bytes;
  error.error().unit = "page";
  error.error().expected = fault.expected;
  error.error().actual = fault.actual;
  return error;
}

Result<SpanTree> SpanTree::read(PageReader& pages, const Slots& slots, unsigned slot,
                                std::uint64_t max_memory_bytes) {
  const io::File& file = pages.file();
  const std::uint64_t epoch = slots.slot[slot].header.epoch;
  SpanTree tree;
  tree.take(file, slot, epoch,
            base::ByteSpan(slots.bytes[slot])
                .subspan(k_slot_content_offset, slots.slot[slot].content_bytes));
  while (tree.decodes_ && !tree.waiting_.empty()) {
    const std::uint64_t number = tree.waiting_.back();
    tree.waiting_.pop_back();
    if ((tree.spans_.size() + tree.waiting_.size()) * k_bytes_per_span > max_memory_bytes) {
      tree.note(
          fail(ErrorCode::limit, word::limit, "the span table exceeds --max-memory", file.path()));
      break;
    }
    if (number < k_first_free_page || number >= pages.page_count() || !tree.pages_.insert(number)) {
      tree.note(bad_span_page(file, number, {word::not_a_tree, 0, {}, {}}));
      continue;
    }
    VARVE_ASSIGN(const base::ByteSpan page, pages.page(number));
    if (const auto view = expect_page(page, k_kind_table, epoch)) {
      tree.take(file, static_cast<PageNumber>(number), view->epoch, view->content);
    } else {
      tree.note(bad_span_page(file, number, view.error()));
    }
  }
  return tree;
}

void SpanTree::note(std::unexpected<Error> fault) {
  if (!fault_) {
    fault_ = std::move(fault).error();
  }
}

void SpanTree::take(const io::File& file, PageNumber page, std::uint64_t epoch,
                    base::ByteSpan content) {
  const auto table = decode_span_table(content, content_address(page));
  if (!table) {
    decodes_ = false;
    return note(unknown_in_span_file(file, content_address(page), "a table page does not decode"));
  }
  waiting_.insert(waiting_.end(), table->children.begin(), table->children.end());
  for (const SpanEntry& entry : table->entries) {
    const auto [found, fresh] = spans_.try_emplace(entry.id, Newest{entry, epoch, false});
    if (!fresh && found->second.epoch == epoch) {
      note(
          unknown_in_span_file(file, content_address(page), "a span has two entries in one epoch"));
    } else if (found->second.epoch < epoch) {
      found->second = {entry, epoch, false};
    }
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
  return SpanProbe(pages, newest, *newest.governing, max_memory_bytes).run();
}

}  // namespace varve::kladde
