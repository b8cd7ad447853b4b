// SPDX-License-Identifier: MIT OR Apache-2.0
// Pages are reused, and nothing that names a page has its checksum. So a copy's page is taken only
// if the damaged one still has its checksum, or if all of this holds:
//
//   1. It has not been reused, which one of these shows:
//      - It is the child of a table page that is the same in the copy.
//      - A statement that still decides some bytes refers to it, from such a table page. A dead
//        statement shows nothing, because it does not keep its page from being reused.
//      - One of the two is true of the older world, and the newer one uses the page too. A flush
//        writes to no page of the world before it.
//      - The damaged page still has the copy's epoch, and differs from it in one other sector only.
//   2. A data page that was written after it is the same in both.
//   3. No page has the same epoch in both and other contents, as two histories would give it.
//
// Without that proof, the page may still be offered as unproven (fill_unproven.hpp).
//
// A journal's checksums form a chain that begins with its header's epoch. So if the store has the
// last checksum of the copy's journal in its place, that proves the journal and its header. But a
// power failure can leave that checksum behind, so the store must have no other transaction before.
//
// A copy's newer header is also proven if both have the same older one, and the store has pages of
// the flush between the two, all of which the copy has too.
//
// A file that was cut is compared as if it had zeros in place of its end. If its journal may have
// been there, each offer is marked as an end, or the filled file would hide that loss.
//
// Each converted file of the span revision has the same epoch, and often the same header, so there
// only a page's own checksum is a proof. The other pages of an equal header are offered unproven.
#include <algorithm>
#include <utility>

#include "engine/fill/fill.hpp"
#include "engine/fill/fill_rules.hpp"
#include "kladde/admin/fill_unproven.hpp"
#include "kladde/codec/codec.hpp"
#include "kladde/codec/statement.hpp"
#include "kladde/commands/append.hpp"
#include "kladde/read/reader.hpp"
#include "kladde/read/walker.hpp"
#include "kladde/state/span_world.hpp"

namespace varve::kladde {

namespace {

struct IntactPage {
  std::uint8_t kind = k_kind_table;
  std::uint64_t epoch = 0;
  base::Bytes content;
  std::uint64_t check_offset = 0;  // in the file

  friend bool operator==(const IntactPage&, const IntactPage&) = default;
};

Result<std::optional<IntactPage>> intact_page(model::FileWindow& file, std::uint64_t number) {
  VARVE_ASSIGN(const base::ByteSpan bytes, file.at(number * k_page_bytes, k_page_bytes));
  std::optional<PageView> view;
  if (bytes.size() == k_page_bytes && number >= k_slot_count) {
    const auto page = decode_page(bytes);
    view = page ? std::optional(*page) : std::nullopt;
  } else if (const Slot slot = decode_slot(number == 0 ? 0 : 1, bytes); slot.valid()) {
    view = {k_kind_table, slot.header.epoch,
            bytes.subspan(k_slot_content_offset, slot.content_bytes)};
  }
  if (!view) {
    return std::nullopt;
  }
  const auto end = static_cast<std::uint64_t>(std::to_address(view->content.end()) - bytes.data());
  return IntactPage{view->kind,
                    view->epoch,
                    {view->content.begin(), view->content.end()},
                    number * k_page_bytes + end};
}

using Candidates = std::map<std::uint64_t, IntactPage>;  // the copy's, for the damaged pages

// The candidates that are the child of a table page of the store's, which the copy has too.
Result<void> add_unchanged_children(model::FileWindow& store, model::FileWindow& copy,
                                    const LoadRequest& load, const Candidates& candidates,
                                    std::set<std::uint64_t>& out) {
  VARVE_ASSIGN(const auto even, intact_page(store, 0));
  VARVE_ASSIGN(const auto odd, intact_page(store, 1));
  const bool is_odd_newer = odd && (!even || odd->epoch > even->epoch);
  const bool wants_newer = load.generation == Generation::newer;
  std::vector<std::uint64_t> waiting = {is_odd_newer == wants_newer ? 1U : 0U};
  for (std::set<std::uint64_t> seen; !waiting.empty();) {
    const std::uint64_t number = waiting.back();
    waiting.pop_back();
    VARVE_ASSIGN(const auto table, intact_page(store, number));
    VARVE_ASSIGN(const auto copied, intact_page(copy, number));
    if (!table || table->kind != k_kind_table || !seen.insert(number).second) {
      continue;
    }
    TableDecoder decoder(table->content, load.dialect);
    for (auto child = decoder.next_child(); child && *child; child = decoder.next_child()) {
      const auto candidate = candidates.find(**child);
      if (table == copied && candidate != candidates.end() &&
          candidate->second.kind == k_kind_table && candidate->second.epoch <= table->epoch) {
        out.insert(**child);
      }
      waiting.push_back(**child);
    }
  }
  return {};
}

// The candidates to which a deciding statement of `world` refers, from a table page of the copy.
Result<void> add_pinned_pages(model::FileWindow& store, model::FileWindow& copy, const World& world,
                              const Candidates& candidates, std::set<std::uint64_t>& out) {
  std::set<std::pair<PageNumber, std::uint64_t>> references;  // table page and data page
  world.allocations.for_each([&](Id, const Allocation& allocation) {
    allocation.fragments.for_each([&](const Fragment& fragment) {
      const std::uint64_t page = fragment.address / k_page_bytes;
      if (fragment.kind == FragmentKind::ref && candidates.contains(page)) {
        references.emplace(fragment.table, page);
      }
    });
  });
  for (const auto& [number, page] : references) {
    VARVE_ASSIGN(const auto table, intact_page(store, number));
    VARVE_ASSIGN(const auto copied, intact_page(copy, number));
    if (table && table == copied && candidates.at(page).epoch <= table->epoch) {
      out.insert(page);
    }
  }
  return {};
}

// Whether the first sector, which has the epoch, is the same, and at most one other differs.
Result<bool> differs_in_one_sector(model::FileWindow& store, model::FileWindow& copy,
                                   std::uint64_t number) {
  constexpr std::size_t k_sector_bytes = 512;
  VARVE_ASSIGN(const base::ByteSpan own, store.at(number * k_page_bytes, k_page_bytes));
  VARVE_ASSIGN(const base::ByteSpan good, copy.at(number * k_page_bytes, k_page_bytes));
  std::vector<std::size_t> differing;
  for (std::size_t at = 0; at < own.size(); at += k_sector_bytes) {
    if (!std::ranges::equal(own.subspan(at, k_sector_bytes), good.subspan(at, k_sector_bytes))) {
      differing.push_back(at);
    }
  }
  return differing.size() == 1 && differing.front() != 0;
}

LoadRequest load_request_of(const model::FillWork& work) {
  LoadRequest load;
  const auto dialect = work.request.options.find("dialect");
  load.dialect =
      dialect != work.request.options.end() && dialect->second == "b" ? Dialect::b : Dialect::a;
  load.max_memory_bytes = work.request.max_memory_bytes;
  return load;
}

// The candidates for which rule 1 holds.
Result<std::set<std::uint64_t>> find_unreused(const model::FillWork& work, model::FileWindow& store,
                                              model::FileWindow& copy,
                                              const Candidates& candidates) {
  std::set<std::uint64_t> out;
  if (candidates.empty()) {
    return out;
  }
  LoadRequest load = load_request_of(work);
  load.check_data = false;
  VARVE_ASSIGN(const auto file, work.files.open_file(work.store, io::OpenMode::read));
  Candidates in_use = candidates;
  for (const Generation generation : {Generation::newer, Generation::older}) {
    load.generation = generation;
    FindingList ignored(0);
    VARVE_ASSIGN(const auto world, load_world(*file, load, Policy::report(ignored)));
    VARVE_TRY(add_unchanged_children(store, copy, load, in_use, out));
    // Without a part of the table, nothing shows which statements still decide.
    const bool is_resolved = world && world->tree.complete;
    if (is_resolved) {
      VARVE_TRY(add_pinned_pages(store, copy, *world, in_use, out));
    }
    // What only the older world has may since have become a part of the journal.
    std::erase_if(in_use, [&](const auto& one) {
      const auto number = static_cast<PageNumber>(one.first);
      return !world || !(world->tree.page_set.contains(number) ||
                         (is_resolved && world->data_pages.contains(number)));
    });
  }
  for (const auto& [number, page] : candidates) {
    VARVE_ASSIGN(const bool has_its_epoch, differs_in_one_sector(store, copy, number));
    if (has_its_epoch && number >= k_slot_count) {
      out.insert(number);
    }
  }
  return out;
}

// It has no checksum of its own, and so looks like a damaged page.
bool is_kept_journal_page(const model::FillSurvey& survey, std::uint64_t number) {
  const std::uint64_t offset = number * k_page_bytes;
  return survey.report && std::ranges::any_of(survey.report->ranges, [&](const SalvageRange& one) {
           return one.fate == Fate::kept && one.unit == "journal pages" && one.offset <= offset &&
                  offset < one.offset + one.length;
         });
}

struct SavedJournal {
  unsigned slot = 0;
  // The used part of each of its pages. Empty if the store has other transactions in their place.
  std::vector<std::pair<std::uint64_t, std::uint64_t>> parts;  // offset and length
  std::uint64_t lacking_transactions = 0;                      // in the store
  bool is_witnessed = false;                                   // the store has its last checksum
};

Result<std::vector<std::uint32_t>> checksums_to_end(JournalWalker& walker) {
  std::vector<std::uint32_t> checksums;
  for (;;) {
    VARVE_ASSIGN(const auto transaction, walker.next());
    if (!transaction) {
      return checksums;
    }
    checksums.push_back(transaction->crc);
  }
}

Result<SavedJournal> read_saved_journal(const model::FillWork& work, model::FileWindow& store,
                                        model::FileWindow& copy) {
  VARVE_ASSIGN(const auto file, work.copy_files.open_file(work.copy, io::OpenMode::read));
  VARVE_ASSIGN(const Slots slots, read_slots(*file));
  SavedJournal out{slots.governing.value_or(0), {}};
  if (!slots.governing) {
    return out;
  }
  const Header& header = slots.slot[out.slot].header;
  const auto walker_of = [&](PageReader& pages) {
    return JournalWalker(pages, header.epoch + 1, header.journal_pointer,
                         work.request.max_memory_bytes);
  };
  PageReader pages(*file, copy.file.size / k_page_bytes);
  JournalWalker walker = walker_of(pages);
  VARVE_ASSIGN(const auto saved, checksums_to_end(walker));
  const Place end = walker.stop_place();
  if (saved.empty() || end.offset < k_transaction_crc_bytes) {
    return out;
  }
  VARVE_ASSIGN(const auto own_file, work.files.open_file(work.store, io::OpenMode::read));
  PageReader own_pages(*own_file, store.file.size / k_page_bytes);
  JournalWalker own_walker = walker_of(own_pages);
  VARVE_ASSIGN(const auto kept, checksums_to_end(own_walker));
  const auto [ours, theirs] = std::ranges::mismatch(kept, saved);
  if (ours != kept.end() && theirs != saved.end()) {
    return out;
  }
  out.lacking_transactions = static_cast<std::uint64_t>(saved.end() - theirs);
  for (const PageNumber page : walker.pages()) {
    out.parts.emplace_back(std::uint64_t{page} * k_page_bytes,
                           page == end.page ? end.offset : k_page_bytes);
  }
  const std::uint64_t last_check = end.file_offset() - k_transaction_crc_bytes;
  VARVE_ASSIGN(const base::ByteSpan own, store.at(last_check, k_transaction_crc_bytes));
  VARVE_ASSIGN(const base::ByteSpan good, copy.at(last_check, k_transaction_crc_bytes));
  out.is_witnessed = std::ranges::equal(own, good);
  return out;
}

// Only the journal of the governing header is still needed. The pages of any other may be reused.
Result<void> prove_journal(model::FillWork& work, model::FileWindow& store, model::FileWindow& copy,
                           const SavedJournal& journal) {
  VARVE_ASSIGN(const auto own_header, intact_page(store, journal.slot));
  VARVE_ASSIGN(const auto good_header, intact_page(copy, journal.slot));
  VARVE_ASSIGN(const auto other, intact_page(store, 1 - journal.slot));
  // A corrupt header may have been a newer one, unless the copy already had those bytes.
  const std::uint64_t other_offset = (1 - journal.slot) * k_page_bytes;
  VARVE_ASSIGN(const base::ByteSpan other_bytes, store.at(other_offset, k_page_bytes));
  VARVE_ASSIGN(const base::ByteSpan saved_bytes, copy.at(other_offset, k_page_bytes));
  if (!own_header || own_header != good_header ||
      (other ? other->epoch > own_header->epoch : !std::ranges::equal(other_bytes, saved_bytes))) {
    return {};
  }
  // A comparison of the copies shows what a clean store with two valid headers lacks.
  if (!journal.is_witnessed && other && work.survey.faults.empty()) {
    return {};
  }
  std::uint64_t lacking = journal.is_witnessed ? 0 : journal.lacking_transactions;
  for (const auto& [offset, length] : journal.parts) {
    VARVE_ASSIGN(const base::ByteSpan own, store.at(offset, length));
    VARVE_ASSIGN(const base::ByteSpan good, copy.at(offset, length));
    if (own.size() == length && !std::ranges::equal(own, good)) {
      work.offers.push_back(
          {"",
           work.copy,
           {offset, length, copy.file.read},
           std::exchange(lacking, 0),
           journal.is_witnessed ? model::Proof::proven : model::Proof::no_witness});
    }
  }
  return {};
}

// Offers the copy's newer header, `lost`, if the store's only valid one is the copy's older one.
Result<void> offer_newer_header(model::FillWork& work, model::FileWindow& store,
                                model::FileWindow& copy, unsigned slot, const IntactPage& lost) {
  VARVE_ASSIGN(const auto older, intact_page(store, 1 - slot));
  VARVE_ASSIGN(const auto copied_older, intact_page(copy, 1 - slot));
  if (!older || older != copied_older || older->epoch + 1 != lost.epoch) {
    return {};
  }
  bool shares_flush = false;
  for (std::uint64_t number = k_slot_count; number < store.file.size / k_page_bytes; ++number) {
    VARVE_ASSIGN(const auto own, intact_page(store, number));
    if (own && own->epoch == lost.epoch) {
      VARVE_ASSIGN(const auto good, intact_page(copy, number));
      if (own != good) {
        return {};
      }
      shares_flush = true;
    }
  }
  work.offers.push_back({"",
                         work.copy,
                         {slot * k_page_bytes, k_page_bytes, copy.file.read},
                         shares_flush ? 0U : 1U,
                         shares_flush ? model::Proof::proven : model::Proof::no_witness});
  return {};
}

Result<bool> has_checksum_of(model::FileWindow& store, model::FileWindow& copy,
                             std::uint64_t number, const IntactPage& page) {
  const std::uint64_t offset = number * k_page_bytes;
  return model::is_same_unit(
      store, copy, offset,
      {model::FillUnit::witness, page.check_offset + k_page_crc_bytes - offset, 0,
       page.check_offset, k_page_crc_bytes});
}

// The page with the external bytes for want of which the store's journal ends, if it does.
Result<std::optional<std::uint64_t>> missing_external_page(const model::FillWork& work) {
  VARVE_ASSIGN(const auto file, work.files.open_file(work.store, io::OpenMode::read));
  SpanWorld world;
  if (const auto loaded = load_span_world(*file, load_request_of(work), {}, world);
      !loaded && model::stops_the_fill(loaded.error())) {
    return std::unexpected(loaded.error());
  }
  return world.missing_page;
}

// Offers all damaged pages at once, also those that a damaged table page hides. False if the copy
// is no intact span file, or does not have the store's governing header.
Result<bool> offer_span_pages(model::FillWork& work, model::FileWindow& store,
                              model::FileWindow& copy) {
  LoadRequest load;
  load.max_memory_bytes = work.request.max_memory_bytes;
  VARVE_ASSIGN(const auto file, work.copy_files.open_file(work.copy, io::OpenMode::read));
  VARVE_ASSIGN(const bool has_spans, is_typed_span_file(*file, load.max_memory_bytes));
  if (!has_spans) {
    return false;
  }
  SpanWorld saved;
  VARVE_TRY(load_span_world(*file, load, {}, saved));
  VARVE_ASSIGN(const auto header, intact_page(store, saved.slot));
  VARVE_ASSIGN(const auto saved_header, intact_page(copy, saved.slot));
  VARVE_ASSIGN(const auto other, intact_page(store, 1 - saved.slot));
  if (!header || header != saved_header || (other && other->epoch > header->epoch)) {
    return false;
  }
  VARVE_ASSIGN(const auto missing, missing_external_page(work));
  std::vector<model::Offer> offers;
  for (const auto& [number, role] : saved.pages) {
    VARVE_ASSIGN(const auto good, intact_page(copy, number));
    // A later page belongs to the copy's journal, which need not be the store's. If the store's
    // asks for it, the checksum in its record decides.
    if (role == PageRole::journal || !good || (good->epoch > header->epoch && number != missing) ||
        number >= store.file.size / k_page_bytes) {
      continue;
    }
    VARVE_ASSIGN(const auto own, intact_page(store, number));
    if (own && own != good) {
      return false;
    }
    if (!own) {
      VARVE_ASSIGN(const bool identified, has_checksum_of(store, copy, number, *good));
      const bool is_proven = identified || number == missing;
      offers.push_back({"",
                        work.copy,
                        {number * k_page_bytes, k_page_bytes, copy.file.read},
                        is_proven ? 0U : 1U,
                        is_proven ? model::Proof::proven : model::Proof::no_witness});
    }
  }
  work.offers.insert(work.offers.end(), offers.begin(), offers.end());
  return !offers.empty();
}

// The store lacks the pages from `first_absent` on, and `work` shows zeros there.
Result<void> prove_pages(model::FillWork& work, std::uint64_t first_absent = UINT64_MAX) {
  VARVE_ASSIGN(model::FileWindow store, work.in_store(""));
  VARVE_ASSIGN(model::FileWindow copy, work.in_copy(""));
  VARVE_ASSIGN(const SavedJournal journal, read_saved_journal(work, store, copy));
  // A journal that damage has ended looks like a shorter one, so this needs no finding.
  VARVE_TRY(prove_journal(work, store, copy, journal));
  if (std::ranges::any_of(work.offers, &model::Offer::is_proven) ||
      (work.survey.faults.empty() && work.survey.report)) {
    return {};
  }
  VARVE_ASSIGN(const bool is_offered, offer_span_pages(work, store, copy));
  if (is_offered) {
    return {};
  }
  // A page that no finding names may be a journal's, which has no checksum of its own.
  std::set<std::uint64_t> faulty = {0, 1};
  for (const Finding& fault : work.survey.faults) {
    faulty.insert(fault.offset / k_page_bytes);
  }
  std::pair<std::uint64_t, std::uint64_t> last_shared;  // the epoch and number of a data page
  bool diverges = false;
  Candidates candidates;
  std::vector<PageNumber> damaged;  // also those that a damaged table page hides
  const std::uint64_t pages = std::min(copy.file.size, store.file.size) / k_page_bytes;
  for (std::uint64_t number = 0; number < pages; ++number) {
    VARVE_ASSIGN(const auto own, intact_page(store, number));
    VARVE_ASSIGN(auto good, intact_page(copy, number));
    if (good && !own && !is_kept_journal_page(work.survey, number)) {
      if (number >= k_slot_count) {
        damaged.push_back(static_cast<PageNumber>(number));
      }
      if (faulty.contains(number) || number >= first_absent) {
        candidates.emplace(number, *std::move(good));
      }
    } else if (good && own && own->epoch == good->epoch) {
      diverges = diverges || own != good;
      last_shared =
          own->kind == k_kind_data ? std::max(last_shared, {own->epoch, number}) : last_shared;
    }
  }
  // A header is followed by one of the next epoch, in the other slot.
  VARVE_ASSIGN(const auto other_header, intact_page(store, 1 - journal.slot));
  const auto is_header_of_journal = [&](std::uint64_t number, const IntactPage& page) {
    return number == journal.slot && journal.is_witnessed && !diverges && other_header &&
           other_header->epoch + 1 == page.epoch;
  };
  VARVE_ASSIGN(const auto unreused, find_unreused(work, store, copy, candidates));
  for (const auto& [number, page] : candidates) {
    const std::uint64_t offset = number * k_page_bytes;
    VARVE_ASSIGN(const bool identified, has_checksum_of(store, copy, number, page));
    const bool in_use = unreused.contains(number);
    // A flush writes its table pages after its data pages.
    const auto written = std::pair(page.epoch, page.kind == k_kind_table ? 0 : number);
    if (identified || is_header_of_journal(number, page) ||
        (in_use && !diverges && written < last_shared)) {
      work.offers.push_back({"", work.copy, {offset, k_page_bytes, copy.file.read}});
    } else if (number == journal.slot && !diverges) {
      VARVE_TRY(offer_newer_header(work, store, copy, journal.slot, page));
    }
  }
  if (work.offers.empty() && !candidates.empty() && !diverges) {
    VARVE_TRY(offer_unproven_pages(work, load_request_of(work), damaged));
  }
  if (work.offers.empty() && !work.survey.damaged.empty()) {
    work.offers.push_back({"", work.copy, {}, 0, model::Proof::page_may_be_reused});
  }
  return {};
}

// A writer shortens the file too, but leaves neither a partial page nor a reference past its end.
bool was_cut(const model::FillSurvey& survey, std::uint64_t file_bytes) {
  const auto names_absent_page = [file_bytes](const Finding& fault) {
    return fault.code == word::reference ||
           (fault.code == word::not_a_tree && fault.actual.value >= file_bytes / k_page_bytes);
  };
  return std::ranges::any_of(survey.faults, names_absent_page) ||
         (file_bytes % k_page_bytes != 0 && !survey.faults.empty());
}

Result<bool> may_lack_journal(const model::FillWork& work, std::uint64_t file_bytes) {
  VARVE_ASSIGN(const auto file, work.files.open_file(work.store, io::OpenMode::read));
  VARVE_ASSIGN(const Slots slots, read_slots(*file));
  VARVE_ASSIGN(const bool has_spans, is_typed_span_file(*file, work.request.max_memory_bytes));
  if (!slots.governing || has_spans) {
    return true;
  }
  const Header& header = slots.slot[*slots.governing].header;
  PageReader pages(*file, file_bytes / k_page_bytes);
  JournalWalker walker(pages, header.epoch + 1, header.journal_pointer,
                       work.request.max_memory_bytes);
  VARVE_TRY(checksums_to_end(walker));
  return walker.stop_reason() == StopReason::pointer_past_end ||
         walker.stop_reason() == StopReason::next_past_end;
}

Result<void> prove_pages_of_cut_file(model::FillWork& work, std::uint64_t file_bytes,
                                     std::uint64_t copy_bytes) {
  model::Overlay extended(work.files);
  VARVE_TRY(extended.add(work.store, {.min_file_bytes = copy_bytes}));
  model::FillWork with_zeros{extended,  work.store,   work.copy_files,
                             work.copy, work.request, work.survey};
  VARVE_TRY(prove_pages(with_zeros, file_bytes / k_page_bytes));
  VARVE_ASSIGN(const bool is_end, may_lack_journal(work, file_bytes));
  for (model::Offer& offer : with_zeros.offers) {
    model::Patch& patch = offer.patch;
    const std::uint64_t end = patch.offset + patch.length;
    if (end > file_bytes) {
      patch.min_file_bytes = (end + k_page_bytes - 1) / k_page_bytes * k_page_bytes;
      offer.is_end = is_end;
    }
    work.offers.push_back(std::move(offer));
  }
  return {};
}

// A doubtful page is worth nothing if the salvage of a span file corrects every fault without it.
Result<void> withdraw_needless_guesses(model::FillWork& work) {
  const model::FillSurvey& survey = work.survey;
  if (survey.faults.empty() || !survey.report || model::announces_harm(*survey.report)) {
    return {};
  }
  VARVE_ASSIGN(const auto file, work.files.open_file(work.store, io::OpenMode::read));
  VARVE_ASSIGN(const bool has_spans, is_typed_span_file(*file, work.request.max_memory_bytes));
  if (has_spans) {
    std::erase_if(work.offers, [](const model::Offer& offer) { return !offer.is_proven(); });
  }
  return {};
}

// A document's records are those of its journals, and it needs fewer the less is damaged. So they
// are not counted.
struct DocumentFillRules final : model::FillRules {
  Result<void> make_offers(model::FillWork& work) const override {
    VARVE_ASSIGN(const io::FileIdentity store, work.files.identity_of(work.store));
    VARVE_ASSIGN(const io::FileIdentity copy, work.copy_files.identity_of(work.copy));
    if (copy.size_bytes > store.size_bytes && was_cut(work.survey, store.size_bytes)) {
      VARVE_TRY(prove_pages_of_cut_file(work, store.size_bytes, copy.size_bytes));
    } else {
      VARVE_TRY(prove_pages(work));
    }
    return withdraw_needless_guesses(work);
  }
};

}  // namespace

const model::FillRules& fill_rules() {
  static const DocumentFillRules rules;
  return rules;
}

}  // namespace varve::kladde
