// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/state/span_other_slot.hpp"

#include <algorithm>
#include <utility>

#include "kladde/read/lost_header.hpp"

namespace varve::kladde {

namespace {

// What the pages show of other flushes than that of the world's header.
struct OtherFlushes {
  bool has_older_page = false;
  bool has_newer_page = false;  // that the journal does not use for its external bytes
  bool has_newer_journal = false;
};

Result<OtherFlushes> find_other_flushes(const io::File& file, std::uint64_t max_memory_bytes,
                                        const SpanWorld& world) {
  OtherFlushes found;
  PageReader pages(file, world.page_count);
  for (std::uint64_t number = k_first_free_page; number < world.page_count; ++number) {
    const auto role = world.pages.find(number);
    const bool is_used = role != world.pages.end();
    VARVE_ASSIGN(const base::ByteSpan bytes, pages.page(number));
    if (const auto page = decode_page(bytes)) {
      found.has_older_page = found.has_older_page || page->epoch < world.header().epoch;
      found.has_newer_page = found.has_newer_page || (page->epoch > world.header().epoch &&
                                                      (!is_used || role->second != PageRole::data));
      continue;
    }
    JournalWalker later(pages, world.journal_epoch + 1, static_cast<PageNumber>(number),
                        max_memory_bytes);
    VARVE_ASSIGN(const auto transaction, later.next());
    found.has_newer_journal = found.has_newer_journal || transaction || later.went_on();
  }
  return found;
}

// Both revisions have the same slots, pages and journal framing, which is all that this needs.
Result<bool> note_hidden_span_state(const io::File& file, SpanWorld& spans) {
  World world;
  world.file_bytes = spans.file_bytes;
  world.page_count = spans.page_count;
  world.slots = spans.slots;
  world.slot = spans.slot;
  world.header = spans.header();
  world.has_spans = true;
  Journal journal;
  journal.transactions = spans.transactions;
  journal.went_on = spans.torn_at.has_value();
  for (const auto& [page, role] : spans.pages) {
    if (role == PageRole::journal) {
      journal.pages.push_back(static_cast<PageNumber>(page));
    } else {
      world.data_pages.insert(page);
    }
  }
  FindingList findings;
  VARVE_ASSIGN(const bool hides, note_hidden_state(file, world, journal, findings));
  spans.findings.insert(spans.findings.end(), findings.findings().begin(),
                        findings.findings().end());
  return hides;
}

void warn_of_other_slot(OtherSlot state, SpanWorld& world) {
  const unsigned other = 1 - world.slot;
  world.other_slot = state;
  Finding finding = aside(Severity::warning, word::other_slot, other * k_page_bytes,
                          "slot " + std::to_string(other) + " is invalid (" +
                              to_text(world.slots.slot[other].status) + ')');
  if (state == OtherSlot::may_hide_state) {
    finding.message += " and may have been the newer header; an older state may be shown";
  }
  finding.unit = "header";
  finding.index = other;
  world.findings.push_back(std::move(finding));
}

}  // namespace

Result<void> examine_other_slot(const io::File& file, std::uint64_t max_memory_bytes,
                                SpanWorld& world) {
  const unsigned other = 1 - world.slot;
  if (world.slots.slot[other].valid()) {
    return {};
  }
  VARVE_ASSIGN(const OtherFlushes found, find_other_flushes(file, max_memory_bytes, world));
  // One byte is not what remains of a header, but damage to a slot that was blank.
  const auto written = std::ranges::count_if(world.slots.bytes[other],
                                             [](std::byte b) { return b != std::byte{0}; });
  const bool may_be_consolidated =
      other == 1 && !found.has_older_page && !found.has_newer_journal && written <= 1;
  if (may_be_consolidated && !found.has_newer_page) {
    if (written != 0) {
      warn_of_other_slot(OtherSlot::invalid, world);
    }
    return {};
  }
  if (world.is_sealed()) {
    warn_of_other_slot(OtherSlot::invalid, world);
    return {};
  }
  // A crash also explains its newer pages: a transaction follows its external bytes.
  if (may_be_consolidated) {
    warn_of_other_slot(OtherSlot::may_hide_state, world);
    return {};
  }
  VARVE_ASSIGN(const bool hides, note_hidden_span_state(file, world));
  if (hides) {
    world.other_slot = OtherSlot::may_hide_state;
  } else {
    warn_of_other_slot(found.has_newer_journal ? OtherSlot::may_hide_state : OtherSlot::invalid,
                       world);
  }
  return {};
}

}  // namespace varve::kladde
