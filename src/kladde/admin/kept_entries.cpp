// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/admin/kept_entries.hpp"

#include <algorithm>
#include <iterator>
#include <vector>

#include "kladde/admin/salvage_value.hpp"
#include "kladde/commands/view.hpp"

namespace varve::kladde {

namespace {

// One equal value can be a coincidence, such as a flag that an older state had too.
constexpr std::size_t k_enough_witnesses = 3;

using EntryDigests = std::vector<ValueDigest>;  // sorted

EntryDigests digests_only_in(const EntryDigests& these, const EntryDigests& those) {
  EntryDigests out;
  std::ranges::set_difference(these, those, std::back_inserter(out));
  return out;
}

struct DocumentState {
  EntryDigests entries;
  std::uint64_t transactions = 0;  // of the whole journal
};

// The document after at most `limit` transactions of its journal.
Result<DocumentState> read_document_state(const io::File& file, LoadRequest load,
                                          std::uint64_t limit = UINT64_MAX) {
  load.check_data = false;  // CheckedPages verifies each page that is read
  load.sum_journal_pages = true;
  const Policy policy = Policy::strict(file.path());
  const auto refuse = [&file] {
    return fail(ErrorCode::damaged, word::value, "this is not an intact document", file.path());
  };
  VARVE_ASSIGN(const auto world, load_world(file, load, policy));
  if (!world) {
    return refuse();
  }
  State state(world->allocations, pieces_within(load.max_memory_bytes));
  bool is_applied = true;
  const auto apply = [&](const JournalTransaction& transaction,
                         std::span<const Record> records) -> Result<bool> {
    for (const Record& record : transaction.index < limit ? records : records.first(0)) {
      is_applied = is_applied && state.apply(record, transaction.extents).has_value();
    }
    return is_applied;
  };
  VARVE_ASSIGN(const Journal journal, read_journal(file, *world, load, policy, apply));
  if (!is_applied || !state.settle()) {
    return refuse();
  }
  CheckedPages pages(file, *world, journal.sums);
  VARVE_ASSIGN(ValueDamage found,
               find_value_damage(pages, *world, state, load.max_memory_bytes, Digests::yes));
  if (!found.examined || !found.values.empty()) {
    return refuse();
  }
  return DocumentState{std::move(found.digests), journal.transactions};
}

// What a later state shows of the changes that led from `before` to `then`.
struct LastChanges {
  LastChanges(const EntryDigests& before, const EntryDigests& then, const EntryDigests& now) {
    const EntryDigests values = digests_only_in(then, before);
    const EntryDigests lacking = digests_only_in(values, digests_only_in(now, before));
    written = values.size();
    witnesses = values.size() - lacking.size();
    const EntryDigests replaced = digests_only_in(before, then);
    const auto has_place = [](const EntryDigests& entries, const ValueDigest& entry) {
      return std::ranges::binary_search(entries, entry.place, {}, &ValueDigest::place);
    };
    is_undone = digests_only_in(replaced, digests_only_in(now, then)).size() < replaced.size() ||
                std::ranges::any_of(
                    lacking,
                    [&](const ValueDigest& entry) {
                      return !has_place(before, entry) && !has_place(now, entry);
                    });
  }

  std::size_t written = 0;    // new values
  std::size_t witnesses = 0;  // those of them that the later state has
  bool is_undone = false;     // it has a replaced value again, or lacks an added entry
};

Result<bool> compare_entries(const io::File& earlier, const io::File& later, LoadRequest load) {
  VARVE_ASSIGN(const DocumentState then, read_document_state(earlier, load));
  VARVE_ASSIGN(const DocumentState now, read_document_state(later, load));
  const std::size_t changed = digests_only_in(then.entries, now.entries).size();
  if (2 * changed > then.entries.size()) {
    return false;
  }
  std::size_t witnesses = 0;
  for (std::uint64_t undone = 1; witnesses < k_enough_witnesses; undone *= 2) {
    // Once the whole journal is undone, only the state before the last flush is left.
    const bool is_past_journal = undone / 2 >= then.transactions;
    load.generation = is_past_journal ? Generation::older : Generation::newer;
    const auto before =
        read_document_state(earlier, load, then.transactions - std::min(undone, then.transactions));
    if (!before && is_past_journal && before.error().code != ErrorCode::io) {
      break;  // a writer may reuse its pages
    }
    VARVE_TRY(before);
    const LastChanges last(before->entries, then.entries, now.entries);
    if (last.is_undone || (last.written != 0 && last.witnesses == 0)) {
      return false;
    }
    witnesses = last.witnesses;
    if (is_past_journal) {
      break;
    }
  }
  return changed == 0 || witnesses >= k_enough_witnesses;
}

}  // namespace

Result<bool> has_kept_entries(const model::CopyPair& pair) {
  LoadRequest load;
  VARVE_ASSIGN(load.dialect, dialect_option(pair.options.options));
  load.max_memory_bytes = pair.options.max_memory_bytes;
  VARVE_ASSIGN(const auto earlier, pair.files.open_file(pair.earlier, io::OpenMode::read));
  VARVE_ASSIGN(const auto later, pair.files.open_file(pair.later, io::OpenMode::read));
  const Result<bool> found = compare_entries(*earlier, *later, load);
  return found || found.error().code == ErrorCode::io ? found : false;
}

}  // namespace varve::kladde
