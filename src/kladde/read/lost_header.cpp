// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/read/lost_header.hpp"

#include <algorithm>
#include <array>
#include <set>

#include "base/checksum.hpp"
#include "base/endian.hpp"
#include "base/text_coding.hpp"
#include "io/publish.hpp"
#include "io/take_after.hpp"
#include "kladde/codec/codec.hpp"
#include "kladde/codec/record_count.hpp"
#include "kladde/codec/roots.hpp"
#include "kladde/read/reach.hpp"
#include "model/lost_header_file.hpp"
#include "model/lost_records.hpp"

namespace varve::kladde {

namespace {

constexpr std::uint64_t k_most_transaction_bytes = std::uint64_t{1} << 30;

// A flush writes its pages anew, so that they bear its epoch; the others of its world are those of
// the world before.
Result<PageSet> flushed_pages(PageReader& pages, const World& world, const Journal& journal) {
  PageSet in_journal;
  for (const PageNumber page : journal.pages) {
    in_journal.insert(page);
  }
  PageSet out;
  for (std::uint64_t page = k_first_free_page; page < world.page_count; ++page) {
    VARVE_ASSIGN(page, next_data_page(pages.file(), page));
    if (page >= world.page_count || world.uses(static_cast<PageNumber>(page)) ||
        in_journal.contains(page)) {
      continue;
    }
    VARVE_ASSIGN(const base::ByteSpan bytes, pages.page(page));
    if (base::u64le(bytes.data() + k_epoch_offset) == world.header.epoch + 1) {
      out.insert(page);
    }
  }
  return out;
}

// The header that does not hold, as far as it can be told.
struct LostHeader {
  explicit LostHeader(const World& world)
      : slot(1 - world.slot),
        as_it_stands(world.slots.slot[slot]),
        bytes(world.slots.bytes[slot].size() < k_page_bytes ? base::Bytes(k_page_bytes)
                                                            : world.slots.bytes[slot]),
        mended(mend_slot(slot, bytes)) {}

  std::uint64_t epoch() const {
    return mended ? mended->slot.header.epoch : base::u64le(bytes.data() + k_slot_epoch_offset);
  }
  PageNumber journal_pointer() const {
    return mended ? mended->slot.header.journal_pointer
                  : base::u32le(bytes.data() + k_journal_pointer_offset);
  }
  bool has_roots_of(const Header& header) const {
    return roots_of(mended ? mended->slot.header : as_it_stands.header) == roots_of(header);
  }
  // Zeroed, overwritten or cut off. A torn write leaves the magic of the old header or the new one.
  bool is_wiped() const { return !mended && (!as_it_stands.has_magic || is_blank()); }
  // Whether the header fits in one sector, which a crash cannot tear.
  bool is_one_sector() const {
    constexpr std::size_t k_atomic_bytes = 512;
    const std::size_t content_bytes = base::u16le((mended ? mended->page : bytes).data() +
                                                  k_header_bytes + k_content_size_offset);
    return content_bytes != 0 &&
           k_slot_content_offset + content_bytes + k_page_crc_bytes <= k_atomic_bytes;
  }
  bool is_blank() const {
    return std::ranges::all_of(bytes, [](std::byte b) { return b == std::byte{0}; });
  }

  unsigned slot;
  const Slot& as_it_stands;
  base::Bytes bytes;
  std::optional<MendedSlot> mended;
};

// Whether Varve's writer wrote the governing header. It never leaves the other slot blank then.
bool is_counted(const Slots& slots, unsigned slot) {
  return decode_record_count(slots.slot[slot], slots.bytes[slot]).since_epoch !=
             slots.slot[slot].header.epoch ||
         has_corrupt_record_count(slots.slot[slot], slots.bytes[slot]);
}

JournalWalker journal_after_next(PageReader& pages, const World& world, PageNumber first) {
  return {pages, world.header.epoch + 2, first, k_most_transaction_bytes};
}

// The first page of the segment that the lost header named, or 0 if it has no transaction. Its
// epoch is in every checksum, so nothing older passes, and a wiped pointer can be searched for.
Result<PageNumber> find_lost_journal(const LostHeader& lost, PageReader& pages, const World& world,
                                     const Journal& journal) {
  if (!lost.is_wiped()) {
    JournalWalker walker = journal_after_next(pages, world, lost.journal_pointer());
    VARVE_ASSIGN(const auto transaction, walker.next());
    return transaction ? lost.journal_pointer() : 0;
  }
  const std::set<PageNumber> in_journal(journal.pages.begin(), journal.pages.end());
  for (std::uint64_t number = k_first_free_page; number < world.page_count; ++number) {
    VARVE_ASSIGN(number, next_data_page(pages.file(), number));
    const auto page = static_cast<PageNumber>(number);
    if (number < world.page_count && !world.uses(page) &&
        (journal.transactions == 0 || !in_journal.contains(page))) {
      JournalWalker walker = journal_after_next(pages, world, page);
      VARVE_ASSIGN(const auto transaction, walker.next());
      if (transaction || walker.went_on()) {
        return page;
      }
    }
  }
  return 0;
}

// How the count in the lost header compares with the records that the file still shows. No crash
// explains `more`, because a flush syncs the journal before it writes the header.
enum class LostCount : std::uint8_t { unknown, covered, more };

Result<LostCount> compare_lost_count(const LostHeader& lost, PageReader& pages,
                                     const World& world) {
  RecordCount shown =
      decode_record_count(world.slots.slot[world.slot], world.slots.bytes[world.slot]);
  const Slot& slot = lost.mended ? lost.mended->slot : lost.as_it_stands;
  const RecordCount folded =
      decode_record_count(slot, lost.mended ? lost.mended->page : lost.bytes);
  const bool has_count = folded.since_epoch != slot.header.epoch;
  if (!has_count || lost.epoch() != world.header.epoch + 1 ||
      folded.since_epoch != shown.since_epoch) {
    return LostCount::unknown;
  }
  JournalWalker walker(pages, world.header.epoch + 1, world.header.journal_pointer,
                       k_most_transaction_bytes);
  while (shown.records < folded.records) {
    VARVE_ASSIGN(const auto transaction, walker.next());
    if (!transaction) {
      return LostCount::more;
    }
    shown.records += count_records(transaction->records);
  }
  return LostCount::covered;
}

bool is_document(const World& world) { return !world.has_spans && is_typed(world.header); }

// Whether a crash during a flush can leave the slot as it is.
bool may_be_torn(const LostHeader& lost, const World& world) {
  if (lost.is_wiped()) {
    return world.header.epoch == 0;
  }
  // The first sector is that of the old header or of the new one, so the length in it is valid.
  if (lost.as_it_stands.status == SlotStatus::content_size && !lost.mended) {
    return false;
  }
  // A tear seldom differs in just one byte. Varve's files have other evidence, so that even such a
  // tear can open, but those of other writers have neither counts nor sync markers.
  return !lost.is_one_sector() && (!lost.mended || is_counted(world.slots, world.slot));
}

struct Hiding {
  enum Kind : std::uint8_t {
    nothing,
    perhaps,
    probably,   // the file shows that records are hidden, and a crash hardly explains it
    certainly,  // no crash explains the slot, and the file has what only a later state can leave
  };
  Kind kind = nothing;
  PageNumber journal = 0;  // see find_lost_journal()
  bool is_damage = false;  // changes may be missing, and no crash explains that
};

// What the file shows of a newer header that is invalid.
struct LostHeaderTraces {
  PageNumber behind = 0;    // see find_lost_journal()
  bool was_synced = false;  // that journal has a sync marker
  LostCount count = LostCount::unknown;
  bool is_fold_gone = false;  // the journal that its flush folded is missing or incomplete
};

Result<Hiding::Kind> classify_hiding(const LostHeader& lost, const LostHeaderTraces& traces,
                                     PageReader& pages, const World& world,
                                     const Journal& journal) {
  const auto& [behind, was_synced, count, is_fold_gone] = traces;
  if (lost.is_wiped() && world.header.epoch != 0 && count != LostCount::more) {
    VARVE_ASSIGN(const PageSet flushed, flushed_pages(pages, world, journal));
    if (behind != 0 || (is_fold_gone && !flushed.empty())) {
      return Hiding::certainly;
    }
    if (lost.is_blank()) {
      return is_fold_gone || !flushed.empty() ? Hiding::perhaps : Hiding::nothing;
    }
  }
  // A torn write leaves whole sectors of the old header, which seldom differ in just one byte.
  if (count == LostCount::more || was_synced || (lost.mended && behind != 0)) {
    return Hiding::probably;
  }
  // The epoch is believed last: it may be what was hurt. A journal that lost its end, as closing a
  // store cuts it off, and roots, which no journal holds, were there in the newer header alone.
  bool perhaps =
      lost.epoch() + 1 != world.header.epoch && (is_fold_gone || !lost.has_roots_of(world.header));
  if (lost.is_blank()) {
    VARVE_ASSIGN(const PageSet flushed,
                 is_fold_gone ? flushed_pages(pages, world, journal) : PageSet());
    perhaps = !flushed.empty();
  }
  return behind != 0 || perhaps ? Hiding::perhaps : Hiding::nothing;
}

// See may_hide_newer_state().
Result<Hiding> find_hiding(const io::File& file, const World& world, const Journal& journal) {
  if (world.slots.slot[1 - world.slot].valid()) {
    return Hiding{};
  }
  const LostHeader lost(world);
  if (lost.mended && lost.epoch() < world.header.epoch) {
    return Hiding{};
  }
  // A new file has no second header yet, and one that the engine consolidated has none any more.
  const bool is_first = world.header.epoch == 0;
  if (lost.is_blank() && !is_first) {
    VARVE_ASSIGN(const bool consolidated,
                 is_consolidated(file, world.slots, world.header, world.page_count));
    if (consolidated) {
      return Hiding{};
    }
  }
  PageReader pages(file, world.page_count);
  LostHeaderTraces traces;
  VARVE_ASSIGN(traces.behind, find_lost_journal(lost, pages, world, journal));
  VARVE_ASSIGN(traces.count, compare_lost_count(lost, pages, world));
  traces.is_fold_gone = journal.transactions == 0 || journal.went_on;
  if (is_document(world)) {
    VARVE_ASSIGN(traces.was_synced,
                 reaches_sync_marker(journal_after_next(pages, world, traces.behind)));
    // Varve's writer leaves zeros after a complete journal.
    traces.is_fold_gone = traces.is_fold_gone || !journal.tail_is_zero;
  }
  VARVE_ASSIGN(const Hiding::Kind kind, classify_hiding(lost, traces, pages, world, journal));
  if (kind == Hiding::nothing || !is_document(world)) {
    return Hiding{kind, traces.behind, kind == Hiding::certainly};
  }
  const bool may_lack_changes =
      traces.behind != 0 || (traces.is_fold_gone && traces.count == LostCount::unknown);
  return Hiding{kind, traces.behind,
                traces.count == LostCount::more || traces.was_synced ||
                    (may_lack_changes && !may_be_torn(lost, world))};
}

Result<void> copy_page(PageReader& pages, std::uint64_t page, io::File& to) {
  VARVE_ASSIGN(const base::ByteSpan bytes, pages.page(page));
  return to.write_at(bytes, page * k_page_bytes);
}

Result<void> copy_pages(PageReader& pages, const PageSet& set, io::File& to) {
  for (const auto& [first, end] : set.runs()) {
    for (std::uint64_t page = first; page < end; ++page) {
      VARVE_TRY(copy_page(pages, page, to));
    }
  }
  return {};
}

Result<void> copy_all_pages(PageReader& pages, io::File& to) {
  VARVE_TRY(to.truncate(pages.page_count() * k_page_bytes));
  for (std::uint64_t page = 0; page < pages.page_count(); ++page) {
    VARVE_ASSIGN(page, next_data_page(pages.file(), page));
    if (page < pages.page_count()) {
      VARVE_TRY(copy_page(pages, page, to));
    }
  }
  return {};
}

}  // namespace

std::uint64_t count_records(base::ByteSpan transaction) {
  RecordDecoder decoder(transaction);
  std::uint64_t count = 0;
  for (auto record = decoder.next(); record && *record; record = decoder.next()) {
    ++count;
  }
  return count;
}

Result<bool> is_consolidated(const io::File& file, const Slots& slots, const Header& header,
                             std::uint64_t page_count) {
  if (header.journal_pointer < page_count || !slots.slot[0].valid() || is_counted(slots, 0) ||
      std::ranges::any_of(slots.bytes[1], [](std::byte b) { return b != std::byte{0}; })) {
    return false;
  }
  PageReader pages(file, page_count);
  for (std::uint64_t page = k_first_free_page; page < page_count; ++page) {
    VARVE_ASSIGN(const base::ByteSpan bytes, pages.page(page));
    if (base::u64le(bytes.data() + k_epoch_offset) != header.epoch) {
      return false;
    }
  }
  return true;
}

Result<bool> may_hide_newer_state(const io::File& file, const World& world,
                                  const Journal& journal) {
  VARVE_ASSIGN(const Hiding hiding, find_hiding(file, world, journal));
  return hiding.kind != Hiding::nothing;
}

Result<bool> note_hidden_state(const io::File& file, const World& world, const Journal& journal,
                               FindingSink& findings) {
  VARVE_ASSIGN(const Hiding hiding, find_hiding(file, world, journal));
  if (hiding.kind == Hiding::nothing) {
    return false;
  }
  const unsigned other = 1 - world.slot;
  Finding finding;
  finding.severity = Severity::warning;
  finding.code = word::other_slot;
  finding.offset = other * k_page_bytes;
  finding.unit = "header";
  finding.index = other;
  finding.message = "slot " + std::to_string(other) + " is invalid (" +
                    to_text(world.slots.slot[other].status) +
                    ") and may have been the newer header; an older state may be shown, and `varve "
                    "repair` may recover the newer one";
  if (hiding.kind != Hiding::perhaps) {
    finding.kind = model::k_lost_records_kind;
  }
  if (hiding.is_damage) {
    finding.severity = Severity::error;
    finding.verdict = Verdict::damaged;
    finding.length = k_page_bytes;
  }
  if (hiding.is_damage && hiding.kind != Hiding::perhaps) {
    finding.message = "the newer header, in slot " + std::to_string(other) +
                      ", is lost, so the file shows an older state without the latest changes; "
                      "`varve repair` shows what can be recovered";
  }
  findings.add(std::move(finding));
  return true;
}

Result<void> refuse_lost_header(const io::File& file, const World& world, const Journal& journal) {
  if (!is_document(world)) {
    return {};
  }
  VARVE_ASSIGN(const Hiding hiding, find_hiding(file, world, journal));
  if (!hiding.is_damage) {
    return {};
  }
  const unsigned other = 1 - world.slot;
  return Policy::strict(file.path())
      .complain(page_finding(other, "header", {word::other_slot, 0, {}, {}},
                             "the header in slot " + std::to_string(other) +
                                 " is corrupt, and without it the latest changes may be missing"));
}

Result<std::optional<HiddenState>> find_hidden_state(const io::File& file, const World& world,
                                                     const Journal& journal) {
  VARVE_ASSIGN(const Hiding hiding, find_hiding(file, world, journal));
  if (hiding.kind == Hiding::nothing) {
    return std::nullopt;
  }
  PageReader pages(file, world.page_count);
  HiddenState out;
  VARVE_ASSIGN(out.flushed, flushed_pages(pages, world, journal));
  LostHeader lost(world);
  JournalWalker walker =
      journal_after_next(pages, world, lost.is_wiped() ? hiding.journal : lost.journal_pointer());
  for (;;) {
    VARVE_ASSIGN(const auto transaction, walker.next());
    if (!transaction) {
      break;
    }
    out.records += count_records(transaction->records);
  }
  if (const auto reached = walker.reached(); !reached.empty()) {
    VARVE_ASSIGN(out.journal, unproven_pages(file, world, reached.back()));
    for (const PageNumber page : reached) {
      out.journal.insert(page);
    }
  }
  out.mended = std::move(lost.mended);
  return out;
}

std::string hidden_state_suffix(const World& world) {
  const unsigned other = 1 - world.slot;
  std::array<std::byte, 8> digest;
  // All zeroed headers look alike, so the governing one has to distinguish them.
  const bool has_magic = world.slots.slot[other].has_magic;
  base::store_le(digest.data(), base::xxh3_64(world.slots.bytes[other]) ^
                                    (has_magic ? 0 : world.slots.slot[world.slot].stored_crc));
  return model::k_lost_header_infix + base::to_hex(digest);
}

Result<void> save_hidden_state(io::FileSystem& files, const std::string& path, const io::File& file,
                               const World& world, const HiddenState& hidden) {
  const unsigned other = 1 - world.slot;
  const base::Bytes& slot = world.slots.bytes[other];
  const io::SplitPath split = io::split_path(path);
  const std::string suffix = hidden_state_suffix(world);
  VARVE_ASSIGN(const auto directory, files.open_directory(split.parent));
  if (directory->identity_of(split.name + suffix)) {
    return {};
  }
  VARVE_ASSIGN(auto staged,
               io::StagedFile::take_up(*directory, "." + split.name + suffix + ".tmp"));
  VARVE_TRY(io::take_after(staged.file(), *directory, split.name, io::MadeFor::reading));
  VARVE_TRY(staged.file().truncate(0));
  PageReader pages(file, world.page_count);
  if (hidden.mended) {
    VARVE_TRY(copy_all_pages(pages, staged.file()));
  } else {
    VARVE_TRY(copy_pages(pages, hidden.flushed, staged.file()));
    VARVE_TRY(copy_pages(pages, hidden.journal, staged.file()));
  }
  VARVE_TRY(
      staged.file().write_at(hidden.mended ? hidden.mended->page : slot, other * k_page_bytes));
  return staged.publish(split.name + suffix, io::Replace::yes);
}

}  // namespace varve::kladde
