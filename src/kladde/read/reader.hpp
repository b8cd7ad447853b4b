// SPDX-License-Identifier: MIT OR Apache-2.0
// Loads one world of a file: header, table tree, resolution, data pages in use, journal (sections
// 10 and 15). Verify, cat, state, explain, recovery and the writing open all start here.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <vector>

#include "kladde/codec/record.hpp"
#include "kladde/read/policy.hpp"
#include "kladde/read/slot_mending.hpp"
#include "kladde/read/table_walker.hpp"
#include "kladde/read/walker.hpp"
#include "kladde/state/allocation.hpp"
#include "kladde/state/state.hpp"

namespace varve::kladde {

// A place between two transactions of a journal.
struct JournalPosition {
  Checkpoint checkpoint;
  std::uint64_t transactions = 0;  // before it
};

struct LoadRequest {
  Dialect dialect = Dialect::a;
  Generation generation = Generation::newer;
  bool check_data = true;  // read and check every data page in use
  // Reads through a header slot or a committed transaction that has one corrupt byte.
  bool mend_slots = false;
  // Reads a file that requires a newer reader as if only its format_version were newer.
  bool ignores_reader_version = false;
  bool sum_journal_pages = false;  // fills in Journal::sums, for CheckedPages
  std::uint64_t max_memory_bytes = std::uint64_t{1} << 30;
  unsigned threads = 1;
  // Called now and then with the bytes checked so far; may be null.
  std::function<void(std::uint64_t done)> progress;
  // Where read_journal() starts instead of the beginning. Of what precedes it, the result counts
  // only the transactions.
  std::optional<JournalPosition> journal_start = std::nullopt;
};

// A data page that winning Refs use, and the part of it that they reach into.
struct DataUse {
  PageNumber page = 0;
  std::uint16_t first = 0;  // in the page
  std::uint16_t end = 0;
};

// One world without its journal.
struct World {
  std::uint64_t file_bytes = 0;
  std::uint64_t page_count = 0;  // whole pages
  Slots slots;
  unsigned slot = 0;  // the one that was chosen
  Header header;
  TableTree tree;
  Allocations allocations;
  std::vector<DataUse> data_uses;  // ascending, one a page
  PageSet data_pages;              // the same
  PageSet bad_pages;               // of those, the ones that failed a check
  std::uint64_t bytes_checked = 0;
  bool has_spans = false;  // stands for a file of the span revision, and has no table

  bool uses(PageNumber page) const {
    return page < k_slot_count || tree.page_set.contains(page) || data_pages.contains(page);
  }
};

// Loads the world of `file`. nullopt only where the policy went on after a fault in the header,
// after the limit on memory, or after the file turned out to be of the span revision.
Result<std::optional<World>> load_world(const io::File& file, const LoadRequest& request,
                                        const Policy& policy);

// Dialect B: an allocation whose content is stated and whose size is not, the first. It is empty to
// a reader, and no writer leaves one: most likely the file is of dialect A.
std::optional<Id> find_unsized(const World& world, Dialect dialect);
// Refuses to write (ErrorCode::unsupported) where there is one: what reads as empty would be gone
// with the next flush.
Result<void> check_writable(const World& world, Dialect dialect, const std::string& path);

// Whether the file is of the span revision and has a schema, so that load_span_world() applies.
Result<bool> is_typed_span_file(const io::File& file, std::uint64_t max_memory_bytes);
// Fails with ErrorCode::unsupported for any other file of the span revision, whose checksums alone
// can be verified. For callers that do not load a world.
Result<void> refuse_span_revision(const io::File& file, Dialect dialect);
// Whether a file that was loaded as dialect A is also a writable store of dialect B with other
// contents.
Result<bool> is_ambiguous(const io::File& file, const World& world, const LoadRequest& request);

// What a walk of the journal found.
struct Journal {
  std::uint64_t epoch = 0;  // of the segment
  StopReason stop = StopReason::none;
  Place stop_place;
  std::uint32_t stop_chain = 0;   // the chain value there
  bool went_on = false;           // see JournalWalker; false while a writer is at work
  bool tail_is_zero = true;       // what follows the last whole transaction in its page
  std::vector<PageNumber> pages;  // up to the last whole transaction
  std::vector<PageNumber> reached;
  std::uint64_t transactions = 0;
  std::uint64_t records = 0;
  std::array<std::uint64_t, 7> records_by_kind{};  // indexed by tag
  std::uint64_t malformed = 0;                     // transactions
  std::uint64_t newer = 0;                         // of those, the ones with newer data
  std::uint64_t stream_bytes = 0;                  // of the whole transactions and their trailers
  // Whether the pointer asks a writer to flush before its first append (section 3.1).
  bool pointer_unusable = false;
  bool corrupt = false;             // the walk stopped at a committed transaction that is corrupt
  std::vector<ByteRepair> repairs;  // applied under LoadRequest::mend_slots
  std::vector<PageSum> sums;        // see LoadRequest::sum_journal_pages
};

// Gets each whole, well-formed transaction with its records. Returns false to stop the walk.
using TakeTransaction = std::function<Result<bool>(const JournalTransaction& transaction,
                                                   std::span<const Record> records)>;

// Gets each transaction whose checksum holds and that breaks a rule all the same. What follows it
// rests on it: it can be shown, but not be replayed.
using SeeMalformed = std::function<void(const JournalTransaction& transaction)>;

// Walks the segment that the world's header names. Complains about malformed transactions (splices
// beyond the size bound among them), corrupt committed ones, pages in use and impossible `next`
// fields; a torn tail is told in the result, never complained about.
Result<Journal> read_journal(const io::File& file, const World& world, const LoadRequest& request,
                             const Policy& policy, const TakeTransaction& take,
                             const SeeMalformed& malformed = {});

// Behind a hurt transaction no checksum of the journal holds any more, so that the walk ends in its
// page. Where the journal went on is written there all the same: gives that page, the last one that
// a walk reached, and those that follow it by their trailers. Nothing proves them; none is in use.
Result<PageSet> unproven_pages(const io::File& file, const World& world, PageNumber last);

// Replays the journal of a world into `state` (of the world's allocations), up to the first
// malformed transaction. `see` gets each record before it is applied; may be null.
Result<Journal> replay_journal(const io::File& file, const World& world, const LoadRequest& request,
                               const Policy& policy, State& state,
                               const std::function<void(const Record&)>& see = {});

// Where the governing header is now; nullopt if none is valid. For readers of live stores.
Result<std::optional<std::uint64_t>> governing_epoch(const io::File& file);

// Reads both slots, and applies the request's `mend_slots` and `ignores_reader_version`.
Result<Slots> read_slots_for(const io::File& file, const LoadRequest& request);

// Puts one hurt byte back in each slot that fails because of it. Gives what was mended, by slot.
std::array<std::optional<SlotMend>, 2> mend_slots(Slots& slots);

}  // namespace varve::kladde
