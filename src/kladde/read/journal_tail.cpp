// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/read/journal_tail.hpp"

#include <utility>

#include "kladde/codec/roots.hpp"

namespace varve::kladde {

JournalTail::JournalTail(const World& world, const Journal& journal)
    : slot_(world.slots.slot[world.slot]),
      had_both_headers_(world.slots.slot[1 - world.slot].valid()),
      position_{journal.stop_place, journal.stop_chain},
      count_(decode_record_count(slot_, world.slots.bytes[world.slot])) {
  count_.records += journal.records;
}

// Whether the last transaction that was read is still there, which it is not after an older copy
// was written over the file. A checksum that spans two pages is not the chain's value, and passes.
Result<bool> JournalTail::is_in(const io::File& file) const {
  std::array<std::byte, k_transaction_crc_bytes> stored{};
  if (position_.place.offset <= stored.size()) {
    return true;
  }
  VARVE_TRY(file.read_at(stored, position_.place.file_offset() - stored.size()));
  return base::u32le(stored.data()) == position_.chain;
}

Result<bool> JournalTail::advance(const io::File& file, LoadRequest request,
                                  const TakeTransaction& take) {
  std::array<std::byte, k_slot_count * k_page_bytes> bytes{};
  VARVE_TRY(file.read_at(bytes, 0));
  const auto page = [&](unsigned slot) {
    return base::ByteSpan(bytes).subspan(slot * k_page_bytes, k_page_bytes);
  };
  const std::array slots{decode_slot(0, page(0)), decode_slot(1, page(1))};
  const auto governing = governing_slot(slots[0], slots[1]);
  if (!governing) {
    return false;
  }
  // The header that has become invalid may be newer than ours.
  const bool has_both_headers = slots[1 - *governing].valid();
  if (std::exchange(had_both_headers_, has_both_headers) && !has_both_headers) {
    return false;
  }
  // A writer that damage has set back can reach our count again, with other records.
  const auto lacks_records = [&](unsigned index) {
    if (!slots[index].valid() || slots[index].header.epoch <= slot_.header.epoch) {
      return false;
    }
    const RecordCount folded = decode_record_count(slots[index], page(index));
    return folded.since_epoch == count_.since_epoch && folded.records < count_.records;
  };
  if (lacks_records(1 - *governing)) {
    return false;
  }
  const auto enter = [&](unsigned index) {
    const Header& next = slots[index].header;
    if (!slots[index].valid() || next.epoch <= slot_.header.epoch ||
        next.min_reader_version > k_reader_version || roots_of(next) != roots_of(slot_.header)) {
      return false;
    }
    const RecordCount folded = decode_record_count(slots[index], page(index));
    if (folded.since_epoch != count_.since_epoch || folded.records != count_.records) {
      return false;
    }
    slot_ = slots[index];
    position_ = {{next.journal_pointer, 0}, chain_start(next.epoch + 1)};
    return true;
  };
  const auto is_current = [&] {
    return slots[*governing].header.epoch == slot_.header.epoch &&
           slots[*governing].stored_crc == slot_.stored_crc;
  };
  VARVE_ASSIGN(const io::FileIdentity identity, file.identity());
  World world;
  world.file_bytes = identity.size_bytes;
  world.page_count = std::min(identity.size_bytes / k_page_bytes, k_max_pages);
  request.threads = 1;
  // The same can happen within our epoch. Its journal then has our count, but not our last
  // transaction. A journal that a flush has merely reused has neither.
  if (const unsigned older = 1 - *governing;
      slots[older].valid() && slots[older].header.epoch == slot_.header.epoch) {
    if (slots[older].stored_crc != slot_.stored_crc) {
      return false;  // our header was lost, and its epoch was issued again
    }
    VARVE_ASSIGN(const bool is_kept, is_in(file));
    if (!is_kept) {
      world.header = slot_.header;
      FindingList ignored(0);
      VARVE_ASSIGN(const Journal folded,
                   read_journal(file, world, request, Policy::report(ignored), {}));
      if (decode_record_count(slots[older], page(older)).records + folded.records >=
          count_.records) {
        return false;
      }
    }
  } else if (!is_current()) {
    // Our header is gone. Without our last transaction, only the count would vouch for the value.
    VARVE_ASSIGN(const bool is_kept, is_in(file));
    if (!is_kept) {
      return false;
    }
  }
  enter(*governing);
  do {
    world.header = slot_.header;
    request.journal_start = {position_};
    VARVE_ASSIGN(const Journal journal,
                 read_journal(file, world, request, Policy::strict(file.path()), take));
    position_ = {journal.stop_place, journal.stop_chain};
    count_.records += journal.records;
    if (is_current()) {
      return journal.transactions > 0 ? Result<bool>(true) : is_in(file);
    }
  } while (enter(*governing) || enter(1 - *governing));
  return false;
}

}  // namespace varve::kladde
