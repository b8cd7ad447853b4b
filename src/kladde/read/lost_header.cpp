// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/read/lost_header.hpp"

#include <algorithm>
#include <array>

#include "base/checksum.hpp"
#include "base/endian.hpp"
#include "base/text_coding.hpp"
#include "io/publish.hpp"
#include "io/take_after.hpp"
#include "kladde/codec/codec.hpp"
#include "kladde/codec/roots.hpp"

namespace varve::kladde {

namespace {

constexpr std::uint64_t k_most_transaction_bytes = std::uint64_t{1} << 30;

// The header that does not hold, as far as it can be told.
struct LostHeader {
  explicit LostHeader(const World& world)
      : slot(1 - world.slot),
        as_it_stands(world.slots.slot[slot]),
        bytes(world.slots.bytes[slot]),
        mended(mend_slot(slot, bytes)) {}

  std::uint64_t epoch() const {
    return mended ? mended->slot.header.epoch : base::u64le(bytes.data() + k_slot_epoch_offset);
  }
  // The segment that it named. Its epoch is in every checksum: nothing older passes.
  JournalWalker journal(PageReader& pages, const World& world) const {
    const PageNumber first = mended ? mended->slot.header.journal_pointer
                                    : base::u32le(bytes.data() + k_journal_pointer_offset);
    return {pages, world.header.epoch + 2, first, k_most_transaction_bytes};
  }

  bool has_roots_of(const Header& header) const {
    return roots_of(mended ? mended->slot.header : as_it_stands.header) == roots_of(header);
  }

  unsigned slot;
  const Slot& as_it_stands;
  const base::Bytes& bytes;
  std::optional<MendedSlot> mended;
};

// The slot that does not govern, if something was written there that does not hold.
std::optional<LostHeader> lost_header(const World& world) {
  const unsigned other = 1 - world.slot;
  const base::Bytes& bytes = world.slots.bytes[other];
  if (world.slots.slot[other].valid() || bytes.size() < k_page_bytes ||
      std::ranges::all_of(bytes, [](std::byte b) { return b == std::byte{0}; })) {
    return std::nullopt;
  }
  return LostHeader(world);
}

// See may_hide_newer_state().
Result<bool> hides(const LostHeader& lost, const io::File& file, const World& world,
                   const Journal& journal) {
  if (lost.mended && lost.epoch() < world.header.epoch) {
    return false;
  }
  PageReader pages(file, world.page_count);
  JournalWalker walker = lost.journal(pages, world);
  VARVE_ASSIGN(const auto transaction, walker.next());
  if (transaction) {
    return true;
  }
  // The epoch is believed last: it may be what was hurt. A journal that lost its end, as closing a
  // store cuts it off, and roots, which no journal holds, were there in the newer header alone.
  return lost.epoch() + 1 != world.header.epoch &&
         (journal.transactions == 0 || journal.went_on || !lost.has_roots_of(world.header));
}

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
  if (header.journal_pointer < page_count ||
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
  const auto lost = lost_header(world);
  return lost ? hides(*lost, file, world, journal) : Result<bool>(false);
}

Result<bool> note_hidden_state(const io::File& file, const World& world, const Journal& journal,
                               FindingSink& findings) {
  VARVE_ASSIGN(const bool hides, may_hide_newer_state(file, world, journal));
  if (!hides) {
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
                    "salvage` may recover the newer one";
  findings.add(std::move(finding));
  return true;
}

Result<std::optional<HiddenState>> find_hidden_state(const io::File& file, const World& world,
                                                     const Journal& journal) {
  auto lost = lost_header(world);
  if (!lost) {
    return std::nullopt;
  }
  VARVE_ASSIGN(const bool hidden, hides(*lost, file, world, journal));
  if (!hidden) {
    return std::nullopt;
  }
  PageReader pages(file, world.page_count);
  HiddenState out;
  VARVE_ASSIGN(out.flushed, flushed_pages(pages, world, journal));
  JournalWalker walker = lost->journal(pages, world);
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
  out.mended = std::move(lost->mended);
  return out;
}

Result<std::string> save_hidden_state(io::FileSystem& files, const std::string& path,
                                      const io::File& file, const World& world,
                                      const HiddenState& hidden) {
  const unsigned other = 1 - world.slot;
  const base::Bytes& slot = world.slots.bytes[other];
  const io::SplitPath split = io::split_path(path);
  std::array<std::byte, 8> digest;
  base::store_le(digest.data(), base::xxh3_64(slot));
  const std::string suffix = ".lost-header-" + base::to_hex(digest);
  VARVE_ASSIGN(const auto directory, files.open_directory(split.parent));
  if (directory->identity_of(split.name + suffix)) {
    return path + suffix;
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
  VARVE_TRY(staged.publish(split.name + suffix, io::Replace::yes));
  return path + suffix;
}

}  // namespace varve::kladde
