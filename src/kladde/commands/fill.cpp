// SPDX-License-Identifier: MIT OR Apache-2.0
// Pages are reused, and nothing that names a page has its checksum. So a copy's page is taken only
// if the damaged one still has its checksum, or if all of this holds:
//
//   1. Every table page that names it is the same in the copy, so it has been in use ever since.
//   2. A data page that was written after it is the same in both.
//   3. No page has the same epoch in both and other contents, as two histories would give it.
#include <algorithm>

#include "engine/fill_rules.hpp"
#include "kladde/codec/codec.hpp"
#include "kladde/codec/statement.hpp"
#include "kladde/commands/append.hpp"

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

// Who names each page, in the store's address table.
struct PageNames {
  std::map<std::uint64_t, std::uint64_t> oldest;  // the epoch of the oldest table page that does
  std::set<std::uint64_t> anew;                   // by a table page that the copy lacks
  bool complete = true;
};

Result<PageNames> find_page_names(model::FileWindow& store, model::FileWindow& copy,
                                  Dialect dialect) {
  PageNames out;
  VARVE_ASSIGN(const auto even, intact_page(store, 0));
  VARVE_ASSIGN(const auto odd, intact_page(store, 1));
  std::vector<std::uint64_t> waiting = {odd && (!even || odd->epoch > even->epoch) ? 1U : 0U};
  for (std::set<std::uint64_t> seen; !waiting.empty();) {
    const std::uint64_t number = waiting.back();
    waiting.pop_back();
    VARVE_ASSIGN(const auto table, intact_page(store, number));
    VARVE_ASSIGN(const auto copied, intact_page(copy, number));
    if (!table || !seen.insert(number).second) {
      out.complete = false;
      continue;
    }
    const auto note = [&](std::uint64_t page) {
      std::uint64_t& epoch = out.oldest.try_emplace(page, table->epoch).first->second;
      epoch = std::min(epoch, table->epoch);
      if (table != copied) {
        out.anew.insert(page);
      }
    };
    TableDecoder decoder(table->content, dialect);
    auto child = decoder.next_child();
    for (; child && *child; child = decoder.next_child()) {
      note(**child);
      waiting.push_back(**child);
    }
    auto statement = decoder.next_statement();
    for (; statement && *statement; statement = decoder.next_statement()) {
      if ((*statement)->kind == StatementKind::ref) {
        note((*statement)->address / k_page_bytes);
      }
    }
    out.complete = out.complete && child && statement;
  }
  return out;
}

Result<void> prove_pages(model::FillWork& work) {
  if (work.survey.faults.empty() && work.survey.report) {
    return {};
  }
  VARVE_ASSIGN(model::FileWindow store, work.in_store(""));
  VARVE_ASSIGN(model::FileWindow copy, work.in_copy(""));
  const auto dialect = work.request.options.find("dialect");
  const bool is_b = dialect != work.request.options.end() && dialect->second == "b";
  VARVE_ASSIGN(const PageNames names, find_page_names(store, copy, is_b ? Dialect::b : Dialect::a));
  // A page that no finding names may be a journal's, which has no checksum of its own.
  std::set<std::uint64_t> faulty = {0, 1};
  for (const Finding& fault : work.survey.faults) {
    faulty.insert(fault.offset / k_page_bytes);
  }
  std::pair<std::uint64_t, std::uint64_t> last_shared;  // the epoch and number of a data page
  bool diverges = false;
  std::map<std::uint64_t, IntactPage> candidates;
  // A shortened file stays short: with its pages back, a lost journal would pass for an empty one.
  const std::uint64_t pages = std::min(copy.file.size, store.file.size) / k_page_bytes;
  for (std::uint64_t number = 0; number < pages; ++number) {
    VARVE_ASSIGN(const auto own, intact_page(store, number));
    VARVE_ASSIGN(auto good, intact_page(copy, number));
    if (good && !own && faulty.contains(number)) {
      candidates.emplace(number, *std::move(good));
    } else if (good && own && own->epoch == good->epoch) {
      diverges = diverges || own != good;
      last_shared =
          own->kind == k_kind_data ? std::max(last_shared, {own->epoch, number}) : last_shared;
    }
  }
  for (const auto& [number, page] : candidates) {
    const std::uint64_t offset = number * k_page_bytes;
    const model::FillUnit unit{model::FillUnit::witness,
                               page.check_offset + k_page_crc_bytes - offset, 0, page.check_offset,
                               k_page_crc_bytes};
    VARVE_ASSIGN(const bool identified, model::is_same_unit(store, copy, offset, unit));
    const auto named = names.oldest.find(number);
    const bool in_use = named != names.oldest.end() && page.epoch <= named->second &&
                        !names.anew.contains(number) &&
                        (names.complete || page.kind == k_kind_table);
    // A flush writes its table pages after its data pages.
    const auto written = std::pair(page.epoch, page.kind == k_kind_table ? 0 : number);
    if (identified || (in_use && !diverges && written < last_shared)) {
      work.offers.push_back({"", work.copy, {offset, k_page_bytes, copy.file.read}});
    }
  }
  if (work.offers.empty() && !work.survey.damaged.empty()) {
    work.offers.push_back(
        {"",
         work.copy,
         {},
         0,
         "a document reuses its pages, and nothing proves that the copy's are the "
         "lost ones; `varve restore` returns to the copy as a whole"});
  }
  return {};
}

}  // namespace

const model::FillRules& fill_rules() {
  static const model::FillRules rules{.prove_more = prove_pages};
  return rules;
}

}  // namespace varve::kladde
