// SPDX-License-Identifier: MIT OR Apache-2.0
// What an open store holds in memory, and the parts of its work.
#pragma once

#include <bitset>
#include <memory>
#include <string>

#include "io/range_lock.hpp"
#include "io/writer_guard.hpp"
#include "kladde/codec/record_count.hpp"
#include "kladde/read/checked_pages.hpp"
#include "kladde/read/journal_tail.hpp"
#include "kladde/read/reader.hpp"
#include "kladde/state/state.hpp"
#include "kladde/write/consolidation.hpp"
#include "kladde/write/journal_writer.hpp"
#include "kladde/write/ledger.hpp"
#include "kladde/write/page_space.hpp"
#include "kladde/write/table_layout.hpp"
#include "kladde/write/transaction_body.hpp"
#include "varve/kladde_store.hpp"

namespace varve::kladde {

// Refuses to write where the dialect is wrong or, if the options ask for that, ambiguous.
Result<void> check_dialect(const io::File& file, const World& world, const StoreOptions& options);
LoadRequest load_request_for(const StoreOptions& options);

// Counts distinct pages of allocations; a few of them collide and are missed.
class PageCounter {
 public:
  void add(Id id, std::uint32_t offset) {
    constexpr std::size_t k_stride = 40'503;  // keeps the pages of neighbouring ids apart
    const std::size_t bit = (id + offset / k_page_bytes * k_stride) % seen_.size();
    count_ += seen_[bit] ? 0 : 1;
    seen_[bit] = true;
  }
  std::uint64_t count() const { return count_; }
  void clear() { *this = {}; }

 private:
  std::bitset<(1U << 17) - 1> seen_;  // a prime, so that no stride of ids collides more
  std::uint64_t count_ = 0;
};

// How far a compaction has come.
struct Compaction {
  std::uint64_t fewest_used = UINT64_MAX;
  std::uint64_t fewest_pages = UINT64_MAX;
  unsigned idle = 0;  // steps that lowered neither
};

struct StoreCore {
  static constexpr std::size_t k_cache_pages = 4096;  // 16 MiB

  StoreCore(std::unique_ptr<io::File> opened, std::string where, const StoreOptions& wanted,
            std::size_t cache_pages = k_cache_pages)
      : file(std::move(opened)),
        path(std::move(where)),
        options(wanted),
        guard(path),
        checked(*file, cache_pages),
        state(committed) {}

  // What the library's own callers choose beyond StoreOptions.
  struct Use {
    std::size_t cache_pages;
    bool stay_pinned;           // a snapshot keeps its pages from being reused until unpin()
    bool short_pauses = false;  // at the price of more flushes
    bool defer_fold = false;    // and all else that needs space, until the first change
    EndPages end_pages_on_request = EndPages::any;  // for Store::flush() and closing
    // Syncs each commit, unless StoreOptions::defer_sync, and marks its syncs (store_sync.cpp).
    bool marks_syncs = false;
    bool refuses_lost_header = false;  // see refuse_lost_header()
    // Reads the loaded store, journal included, and may refuse it before a byte has changed.
    std::function<Result<void>(Store&)> accept = nullptr;
    // Sees what a writer has found, under the lock, before recovery frees the journal's pages.
    std::function<Result<void>(const io::File&, const World&, const Journal&)> before_recovery =
        nullptr;
  };
  static Result<std::unique_ptr<Store>> open(io::FileSystem& files, const std::string& path,
                                             const StoreOptions& options, const Use& use);
  static StoreCore& of(Store& store) { return *store.core_; }
  static TransactionBody& of(Transaction& transaction) { return *transaction.body_; }
  void unpin() const;

  std::unique_ptr<io::File> file;
  io::RangeLocks signals;  // on the file; see store_open.cpp
  std::string path;
  StoreOptions options;
  io::WriterGuard guard;
  CheckedPages checked;

  // The committed state (what the governing header says), what the journal adds to it, and what
  // the pages hold.
  Header header;
  Allocations committed;
  State state;
  LargeVector<std::byte> merged_bytes;  // of its merged pieces
  Ledger ledger;
  TableShape shape;
  // Foreign table pages that hold both children and statements: the next flush takes them apart.
  std::set<PageNumber> mixed_tables;
  PageSpace space;
  JournalWriter journal;
  std::vector<PageNumber> recovered_journal;  // pages that the first flush of the run lets go of
  std::deque<std::vector<PageNumber>> folded_journals;  // kept for readers, oldest first
  std::optional<Compaction> compaction;                 // begun and not finished
  PageCounter overwritten;    // the pages of committed allocations that the journal changes
  bool short_pauses = false;  // see Use
  EndPages end_pages_on_request = EndPages::any;  // the same
  bool marks_syncs = false;                       // the same
  Id highest_flushed_id = 0;
  // From prepare_due_flush(); valid until the journal or the committed state changes.
  std::optional<Consolidation> chosen;

  RecordCount count;   // for the next header, so it includes the journal
  Roots roots;         // what the next header will name
  PageSet unused_ids;  // that may be handed out
  bool first_flush = true;
  std::uint64_t opened_epoch = 0;  // later pages were written in this run
  // The next header replaces a slot without the magic. Beside such a slot, a later flush's pages
  // without their journal, or the journal after them, pass for proof of a lost header. So that
  // flush syncs before its pages and after its header, and no crash leaves either.
  bool has_wiped_slot = false;
  bool recovering = false;    // the next flush folds a recovered journal
  bool must_flush = false;    // before the first append (section 3.1)
  bool flush_is_due = false;  // see make_room()
  bool poisoned = false;
  bool closed = false;
  Id highest_id = 0;                  // that has existed in this run
  std::uint64_t lifetimes = 0;        // about how many allocations the journal creates or frees
  std::uint64_t compacted_epoch = 0;  // see make_room()
  std::uint64_t bytes_written = 0;
  std::uint64_t bytes_moved = 0;                   // by consolidation
  std::uint64_t damaged_pages = 0;                 // that consolidation came across
  std::uint64_t next_crumbs = 1;                   // the id that a full consolidation looks at next
  std::string lost_header;                         // see StoreStatus
  std::function<Result<void>()> save_lost_header;  // set while that is still to be done
  StoreStatus snapshot_status;                     // of a read-only store
  JournalTail tail;                                // the same
  bool waits_for_followers = false;                // before a flush; see follower_signal.hpp
  std::uint64_t journal_records = 0;               // appended since the last flush
  std::vector<Extent> appended;                    // where the last transaction's records are

  // Brings the file to both of its header slots.
  Result<void> make_slots(World& world);
  void load(const World& world);
  // The two halves of recovery. The first one only reads.
  Result<Journal> replay(const World& world, const LoadRequest& request);
  Result<void> recover(io::FileSystem& files, const World& world, const Journal& found,
                       bool defer_fold);
  Result<StoreStatus> load_read_only(const Use& use);

  Result<void> check_alive() const;
  // As check_alive(), and fails for a read-only store.
  Result<void> check_writer() const;
  // Runs a public call of a writer.
  template <class Step>
  auto change(Step step) -> decltype(step()) {
    return guard.run([&]() -> decltype(step()) {
      VARVE_TRY(check_writer());
      return step();
    });
  }
  // Answers a question about the state; a default value if the guard refuses.
  template <class T, class Question>
  T ask(Question question) {
    return guard.run([&]() -> Result<T> { return question(settled()); }).value_or(T());
  }
  // Says whether the records keep the bounds in the state as it is.
  Result<void> check(const TransactionBody& body);
  // Flushes if the journal is over its budget, and refuses what would keep the file from opening.
  Result<void> make_room(const TransactionBody& body);
  // If the next commit will flush because of its many overwrites, does the part of that flush
  // which only reads, so that two commits share the pause.
  void prepare_due_flush();
  Result<void> append(const TransactionBody& body);
  Result<void> commit(const TransactionBody& body);
  Result<void> flush(EndPages end_pages = EndPages::any);
  Result<void> flush_and_trim();
  // Flushes twice, so that a new file has its state in both headers and can lose either.
  Result<void> flush_to_both_slots();
  Result<void> compact();
  void begin_compaction();
  // Pauses after about so much work (consolidation.hpp). An error ends the compaction.
  Result<void> continue_compaction(std::uint64_t max_work);
  Result<void> sync();
  bool syncs_each_commit() const { return marks_syncs && !options.defer_sync; }
  // As sync(), followed by a marker if the store marks its syncs.
  Result<void> sync_commits();
  // Does nothing unless the journal ends with a change. Every commit must be durable, or the file
  // must be a staged one.
  Result<void> append_sync_marker();
  void sync_before_destruction() noexcept;
  enum class DeadJournal : std::uint8_t { kept, cut };
  // As Store::close().
  Result<void> close(DeadJournal dead_journal);
  // After a flush and a sync: moves the new pages at the end of the file into the free ones before
  // them, and cuts the file, if that gains enough. Returns whether it did.
  Result<bool> cut_dead_journal();
  bool has_news() const;
  // The state with everything brought in.
  const State& settled(const State::Merge& merge = nullptr);
  // Settles the state with merged pieces, if the store consolidates. Copies no corrupt page.
  void merge_dense_writes();

  Result<std::size_t> read(Id id, std::uint32_t offset, std::span<std::byte> out);
  // Reads verified bytes within one page or merged piece, from memory where they still are.
  Result<void> read_bytes(std::uint64_t address, std::span<std::byte> out);
  // Nullptr unless the page of that byte is in memory.
  const std::byte* in_memory(std::uint64_t address) const {
    const auto page = static_cast<PageNumber>(address / k_page_bytes);
    const std::byte* const journaled = journal.find(page);
    const std::byte* const held = journaled != nullptr ? journaled : checked.held(page);
    return held != nullptr ? held + address % k_page_bytes : nullptr;
  }
  Result<void> write_page(PageNumber page, base::ByteSpan bytes);

  // Runs what must not be interrupted half-way: after an error the store is dead.
  Result<void> poison_on_error(Result<void> outcome) {
    poisoned = poisoned || !outcome;
    return outcome;
  }
};

}  // namespace varve::kladde
