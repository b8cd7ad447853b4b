// SPDX-License-Identifier: MIT OR Apache-2.0
// `backup`: a consistent copy of the file, also while a writer has it open.
#include <algorithm>
#include <string_view>
#include <utility>

#include "base/whole_number.hpp"
#include "engine/backup/catalogue_check.hpp"
#include "engine/backup/continuation.hpp"
#include "engine/backup/copy_catalogue.hpp"
#include "engine/backup/succession.hpp"
#include "io/access.hpp"
#include "io/range_lock.hpp"
#include "io/read_meter.hpp"
#include "kladde/admin/kept_entries.hpp"
#include "kladde/codec/record_count.hpp"
#include "kladde/codec/roots.hpp"
#include "kladde/commands/append.hpp"
#include "kladde/commands/view.hpp"
#include "kladde/read/epoch_pin.hpp"
#include "kladde/read/lost_header.hpp"

namespace varve::kladde {

namespace {

constexpr std::uint64_t k_held_bytes = std::uint64_t{1} << 30;  // of a live store, for a backup
constexpr unsigned k_backup_attempts = 20;

// Where the journal's last whole transaction ends now; nothing where the store is hurt.
std::optional<std::uint64_t> journal_end(const io::File& file, Dialect dialect) {
  LoadRequest load;
  load.dialect = dialect;
  load.check_data = false;
  const Policy policy = Policy::strict(file.path());
  const auto world = load_world(file, load, policy);
  if (!world || !*world) {
    return std::nullopt;
  }
  const auto journal = read_journal(
      file, **world, load, policy,
      [](const JournalTransaction&, std::span<const Record>) -> Result<bool> { return true; });
  return journal ? std::optional(journal->stop_place.file_offset()) : std::nullopt;
}

// The whole file in memory as it was at one moment between two flushes: while the header stays, its
// world is not written to and its journal only grows. What a living writer appends meanwhile is
// left out, for its last transaction may be half written.
Result<std::string> snapshot(const io::File& file, Dialect dialect) {
  for (unsigned attempt = 0; attempt < k_backup_attempts; ++attempt) {
    VARVE_ASSIGN(const auto before, governing_epoch(file));
    const auto end = file.locked_elsewhere() ? journal_end(file, dialect) : std::nullopt;
    VARVE_ASSIGN(const io::FileIdentity identity, file.identity());
    std::string bytes(identity.size_bytes, '\0');
    VARVE_ASSIGN(const std::size_t got,
                 file.read_at({reinterpret_cast<std::byte*>(bytes.data()), bytes.size()}, 0));
    VARVE_ASSIGN(const auto after, governing_epoch(file));
    if (before == after && got == bytes.size()) {
      if (end && *end < bytes.size()) {
        const std::uint64_t page_end = (*end / k_page_bytes + 1) * k_page_bytes;
        const std::uint64_t left = std::min<std::uint64_t>(page_end, bytes.size()) - *end;
        std::fill_n(bytes.begin() + static_cast<std::ptrdiff_t>(*end), left, '\0');
      }
      return bytes;
    }
  }
  return changed_while_read(file, 0);
}

Result<void> walk_to_end(JournalWalker& walker) {
  for (bool more = true; more;) {
    VARVE_ASSIGN(const auto transaction, walker.next());
    more = transaction.has_value();
  }
  return {};
}

// Plans a copy straight from the file. The pin keeps a writer from reusing the pages of this epoch,
// so the headers and the journal's end as they are now stay valid for the whole copy. With a writer
// that knows no pins, the copy counts only if no flush intervened.
Result<void> plan_pinned_copy(io::FileSystem& files, const io::File& file, bool live,
                              model::CopyRequest& copy) {
  const io::RangeLocks signals(file);
  signals.release_all();
  VARVE_ASSIGN(const auto epoch, governing_epoch(file));
  const bool pinned = epoch && signals.hold(k_first_pin_signal + *epoch);
  std::string head(std::size_t{k_slot_count} * k_page_bytes, '\0');
  VARVE_ASSIGN(const std::size_t got, file.read_at(std::as_writable_bytes(std::span(head)), 0));
  head.resize(got);
  VARVE_ASSIGN(const Slots slots, read_slots(file));
  VARVE_ASSIGN(const auto still, governing_epoch(file));
  if (still != epoch) {
    return changed_while_read(file, 0);
  }
  model::CopyMember& member = copy.members.front();
  VARVE_ASSIGN(member.identity, file.identity());
  member.length = member.identity->size_bytes;
  member.head = std::move(head);
  if (!slots.governing || !live) {
    copy.confirm = model::confirm_idle(files, copy);
    return {};
  }
  const Header& header = slots.slot[*slots.governing].header;
  PageReader pages(file, member.length / k_page_bytes);
  JournalWalker walker(pages, header.epoch + 1, header.journal_pointer, k_held_bytes);
  VARVE_TRY(walk_to_end(walker));
  if (const std::uint64_t end = walker.stop_place().file_offset(); end >= got) {
    member.blank_begin = end;
    member.blank_end =
        std::min<std::uint64_t>((end / k_page_bytes + 1) * k_page_bytes, member.length);
  }
  copy.confirm = [&file, signals, epoch, pinned]() -> Result<void> {
    VARVE_ASSIGN(const auto now, governing_epoch(file));
    if (now == epoch || (pinned && signals.held_elsewhere(k_writer_signal, k_writer_signal + 1))) {
      return {};
    }
    return changed_while_read(file, 0);
  };
  return {};
}

// How far a file has been written: the governing epoch, then the transactions in its journal.
// Every write moves it forward.
using WrittenUpTo = std::pair<std::uint64_t, std::uint64_t>;

Result<WrittenUpTo> written_up_to(const io::File& file) {
  VARVE_ASSIGN(const Slots slots, read_slots(file));
  if (!slots.governing) {
    return WrittenUpTo();
  }
  const Header& header = slots.slot[*slots.governing].header;
  VARVE_ASSIGN(const io::FileIdentity identity, file.identity());
  PageReader pages(file, identity.size_bytes / k_page_bytes);
  JournalWalker walker(pages, header.epoch + 1, header.journal_pointer, k_held_bytes);
  VARVE_TRY(walk_to_end(walker));
  return WrittenUpTo(header.epoch, walker.transactions());
}

// "EPOCH:TRANSACTIONS"
Result<std::string> backup_mark(const io::File& copy) {
  VARVE_ASSIGN(const WrittenUpTo written, written_up_to(copy));
  return std::to_string(written.first) + ':' + std::to_string(written.second);
}

// A catalogue without marks has the epoch alone: any transaction in the journal may be new.
WrittenUpTo listed_up_to(const model::Catalogue& catalogue, std::string_view mark) {
  const std::size_t colon = mark.find(':');
  if (colon == std::string_view::npos) {
    return {catalogue.epoch.value_or(0), 0};
  }
  return {base::whole_number<std::uint64_t>(mark.substr(0, colon)).value_or(0),
          base::whole_number<std::uint64_t>(mark.substr(colon + 1)).value_or(0)};
}

// How far the history of one copy goes.
struct CopyHistory {
  const io::File* file = nullptr;
  std::uint64_t pages = 0;
  Slots slots;
  std::uint64_t epoch = 0;
  RecordCount count;                        // with the journal's records
  std::vector<std::uint32_t> transactions;  // the checksums of the journal's changes

  const Slot& header() const { return slots.slot[epoch % k_slot_count]; }
};

Result<CopyHistory> read_history(const io::File& file) {
  CopyHistory out;
  out.file = &file;
  VARVE_ASSIGN(const io::FileIdentity identity, out.file->identity());
  VARVE_ASSIGN(out.slots, read_slots(*out.file));
  if (!out.slots.governing) {
    return fail(ErrorCode::damaged, "no-valid-header", "neither header is valid", file.path());
  }
  out.pages = identity.size_bytes / k_page_bytes;
  out.epoch = out.slots.slot[*out.slots.governing].header.epoch;
  out.count = decode_record_count(out.header(), out.slots.bytes[*out.slots.governing]);
  PageReader pages(*out.file, out.pages);
  JournalWalker walker(pages, out.epoch + 1, out.header().header.journal_pointer, k_held_bytes);
  for (;;) {
    VARVE_ASSIGN(const auto transaction, walker.next());
    if (!transaction) {
      return out;
    }
    if (!transaction->records.empty()) {  // a power failure may take a sync marker alone
      out.transactions.push_back(transaction->crc);
    }
    out.count.records += count_records(transaction->records);
  }
}

// What the headers and pages that `now` has from the epochs of `then` show. `contained` means that
// `now` descends from the last flush of `then`. If `differs` is set, only those pages are read,
// since an equal one shows no loss.
Result<model::Succession> compare_flushes(const CopyHistory& then, const CopyHistory& now,
                                          const std::vector<bool>* differs) {
  bool descends = false;
  for (unsigned slot = 0; slot < k_slot_count; ++slot) {
    const Slot& old = then.slots.slot[slot];
    const Slot& kept = now.slots.slot[slot];
    if (old.valid() && kept.valid() && old.header.epoch == kept.header.epoch) {
      if (old.stored_crc != kept.stored_crc) {
        return model::Succession::lost;
      }
      descends = descends || old.header.epoch == then.epoch;
    }
  }
  PageReader before(*then.file, then.pages);
  PageReader after(*now.file, now.pages);
  for (std::uint64_t number = k_first_free_page; number < std::min(then.pages, now.pages);
       ++number) {
    if (differs != nullptr && !(*differs)[number]) {
      continue;
    }
    VARVE_ASSIGN(const base::ByteSpan bytes, after.page(number));
    const auto kept = expect_page(bytes, base::u8(bytes[k_kind_offset]), then.epoch);
    if (!kept) {
      continue;
    }
    VARVE_ASSIGN(const base::ByteSpan old_bytes, before.page(number));
    if (const auto old = decode_page(old_bytes)) {
      if (old->epoch != kept->epoch || !std::ranges::equal(old->content, kept->content)) {
        return model::Succession::lost;
      }
      descends = descends || old->epoch == then.epoch;
    }
  }
  return descends ? model::Succession::contained : model::Succession::undecided;
}

// A flush folds the whole journal, so each later header counts every record of `then`. Newer
// records may already have made up for the lost ones in the journal or the other header.
bool has_folded_fewer(const CopyHistory& then, const CopyHistory& now) {
  for (unsigned index = 0; index < k_slot_count; ++index) {
    const Slot& slot = now.slots.slot[index];
    if (!slot.valid() || slot.header.epoch <= then.epoch) {
      continue;
    }
    const RecordCount folded = decode_record_count(slot, now.slots.bytes[index]);
    if (folded.since_epoch == then.count.since_epoch && folded.records < then.count.records) {
      return true;
    }
  }
  return false;
}

Result<model::Succession> compare_histories(const CopyHistory& then, const CopyHistory& now,
                                            const std::vector<bool>* differs = nullptr) {
  using enum model::Succession;
  VARVE_ASSIGN(const model::Succession flushes, compare_flushes(then, now, differs));
  const bool is_journal_kept =
      std::ranges::mismatch(then.transactions, now.transactions).in1 == then.transactions.end();
  // The older header and its journal may have all that a lost newer one had.
  if (flushes != lost && now.epoch + 1 == then.epoch &&
      !now.slots.slot[then.epoch % k_slot_count].valid() &&
      now.count.since_epoch == then.count.since_epoch && now.count.records == then.count.records &&
      then.transactions.empty() &&
      roots_of(now.header().header) == roots_of(then.header().header)) {
    return undecided;
  }
  if (flushes == lost || now.epoch < then.epoch || (now.epoch == then.epoch && !is_journal_kept) ||
      (now.count.since_epoch == then.count.since_epoch && now.count.records < then.count.records) ||
      has_folded_fewer(then, now)) {
    return lost;
  }
  if (flushes == contained && is_journal_kept &&
      (now.epoch == then.epoch || then.transactions.empty())) {
    return contained;
  }
  // A purge or a migration begins its file, and so its count, after the old file's last epoch.
  return now.count.since_epoch > then.epoch ? rewritten : undecided;
}

// A fill, and the salvage of a span file, keep the epochs and the pages. The latter may replace the
// older header, or go back to it without a loss.
Result<bool> is_loss_in_same_history(CopyHistory then, const CopyHistory& now) {
  then.slots.slot[(then.epoch + 1) % k_slot_count] = Slot();
  VARVE_ASSIGN(const model::Succession flushes, compare_flushes(then, now, nullptr));
  if (flushes != model::Succession::contained || now.epoch < then.epoch) {
    return false;
  }
  VARVE_ASSIGN(const model::Succession found, compare_histories(then, now));
  return found == model::Succession::lost;
}

Result<bool> continues_document(const model::ChangedFile& file) {
  static_assert(model::ChangedFile::k_block_bytes == k_page_bytes);
  VARVE_ASSIGN(const CopyHistory then, read_history(file.earlier));
  VARVE_ASSIGN(const CopyHistory now, read_history(file.later));
  if (then.pages > file.differs.size()) {
    return false;  // somebody has lengthened it during the copy
  }
  VARVE_ASSIGN(const model::Succession found, compare_histories(then, now, &file.differs));
  return found != model::Succession::lost;
}

// Opens the document, and notes in `copy` which file that is. A purge or a conversion builds its
// file as .NAME.new while the old one is still the store. Without the time of that, the two would
// later look like the files of two stores that have existed side by side.
Result<std::shared_ptr<const io::File>> open_to_back_up(io::FileSystem& files,
                                                        const std::string& path,
                                                        const WriteRequest& request,
                                                        model::CopyRequest& copy) {
  constexpr std::uint64_t k_file_clock_tick_us = 10'000;  // a creation time may lag by this much
  const io::SplitPath place = io::split_path(model::absolute_origin(files, path));
  io::Environment& environment =
      request.environment != nullptr ? *request.environment : io::system_environment();
  VARVE_ASSIGN(const std::shared_ptr<const io::File> file,
               files.open_file(path, io::OpenMode::read));
  const auto folder = files.open_directory(place.parent);
  if (!folder) {
    return file;  // the catalogue then has no creation time at all
  }
  const auto now_us = static_cast<std::uint64_t>(environment.now_us());
  VARVE_ASSIGN(const std::uint64_t next_birth, io::birth_of(**folder, '.' + place.name + ".new"));
  VARVE_ASSIGN(const std::uint64_t birth, io::birth_of(**folder, place.name));
  VARVE_ASSIGN(const io::FileIdentity opened, file->identity());
  VARVE_ASSIGN(const io::FileIdentity named, (*folder)->identity_of(place.name));
  if (!named.same_object(opened)) {
    return changed_while_read(*file, 0);
  }
  const std::uint64_t seen_us = now_us - std::min(now_us, k_file_clock_tick_us);
  copy.opened = {birth, next_birth != 0 ? std::min(next_birth, seen_us) : seen_us};
  return file;
}

}  // namespace

Result<model::Succession> compare_copies(const model::CopyPair& pair) {
  using enum model::Succession;
  VARVE_ASSIGN(const auto earlier, pair.files.open_file(pair.earlier, io::OpenMode::read));
  VARVE_ASSIGN(const CopyHistory then, read_history(*earlier));
  VARVE_ASSIGN(const auto later, pair.files.open_file(pair.later, io::OpenMode::read));
  VARVE_ASSIGN(const CopyHistory now, read_history(*later));
  VARVE_ASSIGN(const model::Succession found, compare_histories(then, now));
  if (pair.replaced && found == lost) {
    // A salvage may start a new history, loss or no loss.
    VARVE_ASSIGN(const bool is_lost, is_loss_in_same_history(then, now));
    return is_lost ? lost : undecided;
  }
  if (!pair.replaced || found != undecided || now.epoch < then.epoch) {
    return found;
  }
  VARVE_ASSIGN(const bool was_moved, has_kept_entries(pair));
  return was_moved ? rewritten : undecided;
}

Result<void> explain_backup_differences(model::ChangedBackup& backup) {
  VARVE_ASSIGN(const auto file, backup.files.open_file(backup.path, io::OpenMode::read));
  VARVE_ASSIGN(const WrittenUpTo now, written_up_to(*file));
  for (model::Difference& difference : backup.differences) {
    const WrittenUpTo listed = listed_up_to(backup.catalogue, difference.listed.mark);
    // Merely opening the file for writing rounds it to whole pages and may reserve more.
    const bool opened = now == listed && difference.bytes % k_page_bytes == 0 &&
                        (difference.kind == model::Difference::extended ||
                         difference.listed.bytes % k_page_bytes != 0);
    difference.by_writer = now > listed || opened;
  }
  return {};
}

Result<WriteReport> backup_store(io::FileSystem& files, const std::string& path,
                                 const std::string& target, const WriteRequest& request) {
  io::read_meter().expect_passes(1);  // the file is loaded, then copied
  const io::SplitPath split = io::split_path(path);
  VARVE_ASSIGN(const StoreOptions options, store_options(request));
  static constexpr model::Growth k_by_flushing{continues_document};
  model::CopyRequest copy;
  copy.format = "kladde";
  copy.growth = &k_by_flushing;
  copy.source_path = path;
  copy.source_directory = split.parent;
  copy.store_name = split.name;
  copy.single_file = true;
  copy.target = target;
  copy.mark = backup_mark;
  std::shared_ptr<const io::File> file;  // once a writer has replaced it, no attempt is disturbed
  bool retried = false;
  return model::retry_while_changing([&]() -> Result<WriteReport> {
    if (!file) {
      VARVE_ASSIGN(file, open_to_back_up(files, path, request, copy));
    }
    VARVE_ASSIGN(const io::FileIdentity identity, file->identity());
    model::CopyRequest attempt = copy;
    attempt.members.push_back({split.name, identity.size_bytes, std::nullopt, identity});
    attempt.members.front().read_from(file);
    const bool live = std::exchange(retried, true) || file->locked_elsewhere();
    // Reading into memory is the quickest way past a writer that knows no pins.
    if (live && identity.size_bytes <= std::min(k_held_bytes, request.max_memory_bytes) &&
        !io::RangeLocks(*file).held_elsewhere(k_writer_signal, k_writer_signal + 1)) {
      VARVE_ASSIGN(attempt.members.front().content, snapshot(*file, options.dialect));
    } else {
      VARVE_TRY(plan_pinned_copy(files, *file, live, attempt));
    }
    VARVE_ASSIGN(const auto epoch, governing_epoch(*file));
    attempt.detail.set("epoch", epoch ? Json(*epoch) : Json());
    return model::copy_with_catalogue(files, std::move(attempt), request);
  });
}

}  // namespace varve::kladde
