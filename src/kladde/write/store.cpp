// SPDX-License-Identifier: MIT OR Apache-2.0
// The store's calls: creating, recovery, transactions, reading, closing. Flushing is in flush.cpp.
#include <algorithm>
#include <cerrno>
#include <span>
#include <utility>

#include "base/assert.hpp"
#include "base/endian.hpp"
#include "io/create_or_undo.hpp"
#include "kladde/codec/roots.hpp"
#include "kladde/read/lost_header.hpp"
#include "kladde/read/reader.hpp"
#include "kladde/read/sizes.hpp"
#include "kladde/write/store_core.hpp"
#include "kladde/write/transaction_body.hpp"

namespace varve::kladde {

namespace {

constexpr std::uint64_t k_most_gap_pages =
    16;  // that an append may make before the journal's first
// So many reusable pages at the end a flush cuts off: a sixteenth of the file, within these.
constexpr std::uint64_t k_least_trim_pages = 8;
constexpr std::uint64_t k_most_trim_pages = 64;
// More than a journal of the default budget notes, so that its ropes are built once.
constexpr std::size_t k_most_noted = std::size_t{1} << 18;

// Beside a slot without the magic, readers take the pages or the journal of a later epoch for proof
// of a lost header, because no crash wipes a slot. A crash during the flush that replaces such a
// slot would forge that proof. So unless the file has it already, the slot first becomes what a
// torn write of that flush's header leaves.
Result<void> mark_wiped_slot_as_torn(io::File& file, const World& world,
                                     const HiddenState& hidden) {
  const unsigned other = 1 - world.slot;
  const std::uint64_t epoch = world.slots.slot[world.slot].header.epoch;
  if (world.slots.slot[other].has_magic || epoch == 0 || hidden.mended || !hidden.flushed.empty() ||
      !hidden.journal.empty()) {
    return {};
  }
  base::Bytes page = world.slots.bytes[other];
  page.resize(k_page_bytes);
  std::ranges::copy(std::as_bytes(std::span(k_magic)), page.begin());
  base::store_le(page.data() + k_slot_epoch_offset, epoch + 1);
  if (decode_slot(other, page).valid() || mend_slot(other, page)) {
    return {};  // it must not govern again, now that the writer continues from the older header
  }
  VARVE_TRY(file.write_at(page, other * k_page_bytes));
  return file.data_sync();
}

}  // namespace

LoadRequest load_request_for(const StoreOptions& options) {
  LoadRequest request;
  request.dialect = options.dialect;
  request.max_memory_bytes = options.max_memory_bytes;
  request.threads = options.threads;
  return request;
}

Result<void> check_dialect(const io::File& file, const World& world, const StoreOptions& options) {
  VARVE_TRY(check_writable(world, options.dialect, file.path()));
  if (options.dialect == Dialect::a && options.refuse_ambiguous_dialect) {
    VARVE_ASSIGN(const bool ambiguous, is_ambiguous(file, world, load_request_for(options)));
    if (ambiguous) {
      return fail(ErrorCode::unsupported, word::ambiguous_dialect,
                  "the file is valid in dialects a and b with different contents, and writing in "
                  "the wrong one would destroy it; pass --dialect a or --dialect b",
                  file.path());
    }
  }
  return {};
}

Result<void> Store::create(io::FileSystem& files, const std::string& path) {
  if (path.ends_with('/') && !files.identity_of(path)) {
    return fail(ErrorCode::invalid_argument, "path",
                "a kladde store is a file, but this names a directory", path);
  }
  return io::create_or_undo(files, path, {}, [&]() -> Result<void> {
    const io::SplitPath split = io::split_path(path);
    VARVE_ASSIGN(const auto directory, files.open_directory(split.parent));
    VARVE_ASSIGN(const auto file, directory->open_file(split.name, io::OpenMode::create_exclusive));
    base::Bytes pages(2 * k_page_bytes);
    const std::byte empty_table[] = {std::byte{0}};
    encode_slot(std::span<std::byte, k_page_bytes>(pages.data(), k_page_bytes), Header{},
                empty_table);
    VARVE_TRY(file->write_at(pages, 0));
    VARVE_TRY(file->sync());
    return directory->sync();
  });
}

Result<StoreStatus> StoreCore::load_read_only(const Use& use) {
  LoadRequest request = load_request_for(options);
  request.sum_journal_pages = true;
  const Policy policy = Policy::strict(path);
  VARVE_ASSIGN(auto world, load_world(*file, request, policy));
  header = world->header;
  roots = roots_of(header);
  world->tree.statements = LargeVector<Statement>();  // resolved: nothing reads them any more
  // read_journal() needs the flushed sizes, so they move only after the replay.
  state = State(world->allocations, pieces_within(options.max_memory_bytes));
  const auto found = replay_journal(*file, *world, request, policy, state);
  committed = std::move(world->allocations);
  state.rebind(committed);
  if (!found) {
    return std::unexpected(found.error());
  }
  if (use.refuses_lost_header) {
    VARVE_TRY(refuse_lost_header(*file, *world, *found));
  }
  checked.reset(world->slots.bytes[world->slot]);
  checked.add_journal(found->sums);
  tail = JournalTail(*world, *found);
  StoreStatus status;
  status.epoch = header.epoch;
  status.pages = world->page_count;
  status.table_pages = world->tree.page_set.count();
  status.data_pages = world->data_pages.count();
  status.journal_pages = found->transactions > 0 ? found->pages.size() : 0;
  status.journal_transactions = found->transactions;
  return status;
}

// Page 1 may be absent (section 3); it is a header slot all the same and never handed out.
Result<void> StoreCore::make_slots(World& world) {
  if (world.page_count >= k_slot_count) {
    return {};
  }
  VARVE_TRY(file->allocate(world.page_count * k_page_bytes,
                           (k_slot_count - world.page_count) * k_page_bytes));
  world.page_count = k_slot_count;
  return {};
}

void StoreCore::load(const World& world) {
  header = world.header;
  roots = roots_of(header);
  for (const TablePage& page : world.tree.pages) {
    TableUse use;
    use.epoch = page.epoch;
    use.interior = page.children > 0;
    use.statements = page.statement_count;
    use.content_bytes = page.content_bytes;
    ledger.add_table(page.page, use);
    if (page.page < k_slot_count) {
      continue;
    }
    if (page.children > 0) {
      shape.interior.push_back(page.page);
      if (page.statement_count > 0) {
        mixed_tables.insert(page.page);
      }
    } else {
      shape.leaves.push_back(page.page);
    }
    if (page.parent == 0) {
      shape.header_names.push_back(page.page);
    }
  }
  const auto use_id = [&](Id id) {
    if (id != highest_id + 1) {
      unused_ids.insert_run(std::uint64_t{highest_id} + 1, id);
    }
    highest_id = id;
  };
  committed.for_each(
      [&](Id id, const Allocation& allocation) {
        ledger.add(id, allocation);
        if (allocation.exists) {
          use_id(id);
        }
      },
      [&](Id id, PageNumber table) {
        ledger.rest_on(table);
        use_id(id);
      });
  ledger.settle();
  unused_ids.insert_run(std::uint64_t{highest_id} + 1, k_max_u32 + 1);
  std::ranges::sort(shape.header_names);
  std::ranges::sort(shape.leaves);
}

Result<Journal> StoreCore::replay(const World& world, const LoadRequest& request) {
  load(world);
  opened_epoch = header.epoch;
  // An id that a recovered journal names is not handed out as fresh in this run.
  const auto see = [&](const Record& record) {
    unused_ids.erase(record.id);
    unused_ids.erase(record.source);
    highest_id = std::max(highest_id, record.id);
  };
  state.set_max_pieces(pieces_within(request.max_memory_bytes));
  VARVE_ASSIGN(Journal found,
               replay_journal(*file, world, request, Policy::strict(path), state, see));
  count = decode_record_count(world.slots.slot[world.slot], world.slots.bytes[world.slot]);
  count.records += found.records;
  checked.reset(world.slots.bytes[world.slot]);
  if (found.transactions > 0) {
    checked.add_journal(found.sums);
  }
  return found;
}

Result<void> StoreCore::recover(io::FileSystem& files, const World& world, const Journal& found,
                                bool defer_fold) {
  // The second slot of a new file is blank too. One that a purge or a salvage stages has a later
  // epoch, but no page and no allocation.
  const bool is_new = header.epoch == 0 || (world.page_count <= k_slot_count && highest_id == 0);
  has_wiped_slot = !is_new && !world.slots.slot[1 - world.slot].has_magic;
  VARVE_ASSIGN(const auto hidden, find_hidden_state(*file, world, found));
  if (hidden) {
    lost_header = path + hidden_state_suffix(world);
    auto slots = std::make_shared<World>();
    slots->slots = world.slots;
    slots->slot = world.slot;
    slots->page_count = world.page_count;
    save_lost_header = [this, &home = files.anchored(), slots, pages = *hidden]() -> Result<void> {
      VARVE_TRY(save_hidden_state(home, path, *file, *slots, pages));
      return mark_wiped_slot_as_torn(*file, *slots, pages);
    };
    if (!defer_fold) {
      VARVE_TRY(std::exchange(save_lost_header, nullptr)());
    }
  }
  state.set_max_pieces(SIZE_MAX);  // a commit that would go far beyond it flushes first
  state.set_max_noted(k_most_noted);
  PageSet live = world.data_pages;
  for (const auto& [first, end] : world.tree.page_set.runs()) {
    live.insert_run(first, end);
  }
  for (const PageNumber page : found.pages) {
    live.insert(page);
  }
  space.start(world.page_count, live, header.epoch);
  const PageNumber pointer = header.journal_pointer;
  const bool too_far = pointer > world.page_count + k_most_gap_pages;
  // A header that hid something is written over before anything rests on the one that governs.
  must_flush = pointer < k_first_free_page || too_far || hidden.has_value();
  if (!must_flush) {
    space.reserve(pointer);
  }
  VARVE_ASSIGN(const io::FileIdentity identity, file->identity());
  if (identity.allocated_bytes < identity.size_bytes) {
    space.assume_holes();
  }
  recovered_journal = found.pages;
  if (found.transactions > 0) {
    recovering = true;
    must_flush = must_flush || defer_fold;
    return defer_fold ? Result<void>() : flush();
  }
  if (found.went_on) {
    // Its first transaction was never finished: what is left of it would look torn for ever.
    const base::Bytes zeros(k_page_bytes);
    VARVE_TRY(file->write_at(zeros, std::uint64_t{pointer} * k_page_bytes));
  }
  journal.begin(header.epoch + 1, pointer);
  return {};
}

Store::Store(std::unique_ptr<StoreCore> core) : core_(std::move(core)) {}
Store::~Store() {
  core_->sync_before_destruction();
  core_->guard.leak_if_inherited(core_);
}

Result<void> StoreCore::check_alive() const {
  if (closed) {
    return fail(ErrorCode::poisoned, "closed", "the store is closed; open it again", path);
  }
  return poisoned ? fail(ErrorCode::poisoned, "poisoned",
                         "an earlier write or sync failed; reopen the store", path)
                  : Result<void>();
}

Result<void> StoreCore::check_writer() const {
  return options.read_only ? fail(ErrorCode::invalid_argument, "read_only",
                                  "the store was opened read-only", path)
                           : check_alive();
}

const State& StoreCore::settled(const State::Merge& merge) {
  [[maybe_unused]] const auto done = state.settle(merge);
  VARVE_ASSERT(done);  // records are checked before they are applied, and pieces are not limited
  return state;
}

Result<void> StoreCore::check(const TransactionBody& body) {
  const auto refuse = [&](std::string message) {
    return fail(ErrorCode::invalid_argument, "bounds", std::move(message), path);
  };
  if (body.broken) {
    return refuse("a record names id 0, or a range that ends beyond 2^32-1 bytes");
  }
  // Only the state can tell that a splice grows an allocation too large. For that, sizes as they
  // become.
  if (std::ranges::none_of(
          body.records, [](RecordKind kind) { return kind == RecordKind::splice; },
          &Record::kind)) {
    return {};
  }
  settled();
  Sizes sizes([&](Id id) { return state.size(id); });
  for (const Record& record : body.records) {
    if (sizes.apply(record) > k_max_u32) {
      return refuse("a splice would make an allocation larger than 2^32-1 bytes");
    }
  }
  return {};
}

// Appends to the journal, then applies: the order in which a failure leaves nothing half done.
Result<void> StoreCore::append(const TransactionBody& body) {
  VARVE_ASSERT(!chosen);  // make_room() has flushed
  if (!body.borrowed.empty() && !compaction) {
    space.prefer_long_runs(true);  // a document with large values
  }
  if (journal.pages().empty()) {
    highest_flushed_id = highest_id;
    VARVE_TRY(space.make(*file, journal.first_page()));
    VARVE_TRY(space.fill(*file, journal.first_page()));
  }
  VARVE_ASSIGN(const std::vector<PageNumber> fresh,
               space.take(*file, journal.pages_needed(body.size())));
  VARVE_TRY(poison_on_error(journal.append(*file, body.bytes, fresh, appended, body.borrowed)));
  count.records += body.records.size();
  journal_records += body.records.size();
  Result<void> outcome;
  guard.after_commit([&] {
    checked.add_journal(journal.evicted());
    Id previous = 0;
    for (const Record& record : body.records) {
      if (std::exchange(previous, record.id) != record.id) {
        unused_ids.erase(record.id);
        const bool created = record.id > highest_id;
        highest_id = std::max(highest_id, record.id);
        lifetimes += created || record.kind == RecordKind::free ? 1 : 0;
      }
      if (short_pauses && record.id <= highest_flushed_id) {
        overwritten.add(record.id, record.offset);
      }
      if (const auto applied = state.apply(record, appended); !applied) {
        poisoned = true;
        outcome =
            fail(ErrorCode::damaged, applied.error().word, "a checked record did not apply", path);
        return;
      }
    }
    prepare_due_flush();
  });
  return outcome;
}

Result<void> StoreCore::commit(const TransactionBody& body) {
  VARVE_TRY(check(body));
  if (body.records.empty()) {
    return {};
  }
  VARVE_TRY(make_room(body));
  VARVE_TRY(append(body));
  if (syncs_each_commit()) {
    return sync_commits();
  }
  return {};
}

Result<void> Store::commit(const Transaction& transaction) {
  return core_->change([&] { return core_->commit(*transaction.body_); });
}

Result<Id> Store::fresh_id() {
  return core_->change([this]() -> Result<Id> {
    const auto id = core_->unused_ids.take_lowest();
    if (!id) {
      return fail(ErrorCode::limit, word::limit, "every allocation id is in use", core_->path);
    }
    return static_cast<Id>(*id);
  });
}

bool Store::exists(Id id) const {
  return core_->ask<bool>([id](const State& state) { return state.exists(id); });
}
std::uint32_t Store::size(Id id) const {
  return core_->ask<std::uint32_t>([id](const State& state) { return state.size(id); });
}
std::vector<Id> Store::ids() const {
  return core_->ask<std::vector<Id>>([](const State& state) { return state.ids(); });
}

Result<void> StoreCore::read_bytes(std::uint64_t address, std::span<std::byte> out) {
  if (address >= k_merged_address) {
    base::copy_bytes(out.data(), &merged_bytes[address - k_merged_address], out.size());
    return {};
  }
  if (const std::byte* held = in_memory(address)) {
    VARVE_ASSERT(address % k_page_bytes + out.size() <= k_page_bytes);
    base::copy_bytes(out.data(), held, out.size());
    return {};
  }
  return checked.read(address, out);
}

Result<std::size_t> Store::read(Id id, std::uint32_t offset, std::span<std::byte> out) const {
  return core_->guard.run([&] { return core_->read(id, offset, out); });
}

Result<std::size_t> StoreCore::read(Id id, std::uint32_t offset, std::span<std::byte> out) {
  VARVE_TRY(check_alive());
  const std::uint64_t size = settled().size(id);
  if (offset >= size) {
    return 0;
  }
  const std::uint64_t end = std::min<std::uint64_t>(size, offset + out.size());
  Result<void> outcome;
  state.for_runs(id, offset, static_cast<std::uint32_t>(end), [&](const ByteRun& run) {
    const auto part = out.subspan(run.start - offset, run.size);
    if (run.zero) {
      std::ranges::fill(part, std::byte{0});
    } else if (outcome) {
      outcome = read_bytes(run.address, part);
    }
  });
  VARVE_TRY(outcome);
  return static_cast<std::size_t>(end - offset);
}

const Roots& Store::roots() const { return core_->roots; }
void Store::set_roots(const Roots& roots) { core_->roots = roots; }

bool StoreCore::has_news() const {
  return roots != roots_of(header) || journal.transactions() > 0 || must_flush;
}

Result<void> StoreCore::flush_and_trim() {
  if (!has_news()) {
    return {};
  }
  const bool new_roots = roots != roots_of(header);
  VARVE_TRY(flush(end_pages_on_request));
  if (new_roots) {
    VARVE_TRY(sync());  // no journal could restore them if the header were lost
  }
  const std::uint64_t least =
      std::clamp(space.page_count() / 16, k_least_trim_pages, k_most_trim_pages);
  VARVE_TRY(poison_on_error(space.trim(*file, least, false)));
  if (options.punch_holes) {
    VARVE_TRY(space.punch(*file));
  }
  return {};
}

Result<void> StoreCore::flush_to_both_slots() {
  VARVE_TRY(flush_and_trim());
  return flush();
}

Result<void> Store::flush() {
  return core_->change([this] { return core_->flush_and_trim(); });
}

Result<void> Store::compact() {
  return core_->change([this] { return core_->compact(); });
}

Result<void> Store::close() { return core_->close(StoreCore::DeadJournal::kept); }

StoreStatus Store::status() const {
  if (core_->options.read_only) {
    return core_->snapshot_status;
  }
  if (!core_->guard.usable()) {
    return {};
  }
  StoreStatus out;
  out.epoch = core_->header.epoch;
  out.pages = core_->space.page_count();
  out.reusable_pages = core_->space.ready().count();
  out.table_pages = core_->shape.leaves.size() + core_->shape.interior.size();
  out.data_pages = core_->ledger.data_pages();
  out.journal_pages = core_->journal.pages().size();
  out.journal_transactions = core_->journal.transactions();
  out.live_bytes = core_->ledger.live_bytes();
  out.bytes_moved = core_->bytes_moved;
  out.damaged_pages = core_->damaged_pages;
  out.lost_header = core_->lost_header;
  out.bytes_written = core_->bytes_written + core_->journal.bytes_written();
  return out;
}

}  // namespace varve::kladde
