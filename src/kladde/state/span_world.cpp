// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/state/span_world.hpp"

#include <algorithm>
#include <utility>

#include "base/checksum.hpp"
#include "kladde/read/journal_repair.hpp"
#include "kladde/read/lost_header.hpp"
#include "kladde/state/rope.hpp"

namespace varve::kladde {

namespace {

constexpr std::uint64_t k_bytes_per_span_record = 256;  // in memory, with its pieces

// The value under edit: a rope over all bytes that were ever inserted.
class SpanSequence {
 public:
  explicit SpanSequence(std::string flushed) : bytes_(std::move(flushed)) { rope_ = piece_from(0); }

  void begin_journal() {
    cursor_ = 0;
    cuts_.clear();
  }

  // Sets the edit's position. False if a range or a cut does not exist.
  bool apply(SpanEdit& edit) {
    using Kind = SpanRecord::Kind;
    SpanRecord& record = edit.record;
    const std::uint64_t taken = record.kind == Kind::move ? record.length : record.removed;
    const std::uint64_t size = pool_.length(rope_);
    edit.position = cursor_ + static_cast<std::uint64_t>(record.delta);
    const std::uint64_t to = edit.position + static_cast<std::uint64_t>(record.distance);
    if (edit.position > size || taken > size - edit.position || to > size - taken) {
      return false;
    }
    const auto [left, rest] = pool_.split(rope_, static_cast<std::uint32_t>(edit.position));
    auto [moved, right] = pool_.split(rest, static_cast<std::uint32_t>(taken));
    if (record.kind == Kind::paste) {
      const auto cut = record.number < cuts_.size()
                           ? std::exchange(cuts_[cuts_.size() - 1 - record.number], std::nullopt)
                           : std::nullopt;
      if (!cut) {
        return false;
      }
      moved = *cut;
      record.length = pool_.length(moved);
    } else if (record.kind != Kind::move) {
      if (taken > 0) {
        cuts_.emplace_back(moved);
      }
      const std::size_t start = bytes_.size();
      bytes_ += base::as_text(record.bytes);
      moved = piece_from(start);
    }
    const auto [before, after] =
        pool_.split(pool_.join(left, right), static_cast<std::uint32_t>(to));
    rope_ = pool_.join(before, pool_.join(moved, after));
    cursor_ = to + record.length;
    return true;
  }

  std::string value() const {
    std::string out;
    pool_.for_range(rope_, 0, pool_.length(rope_), [&](std::uint32_t, const Piece& piece) {
      out.append(bytes_, piece.at, piece.length);
    });
    return out;
  }

 private:
  RopePool::Root piece_from(std::size_t start) {
    return pool_.leaf(
        {PieceKind::literal, 0, static_cast<std::uint32_t>(bytes_.size() - start), start});
  }

  std::string bytes_;
  RopePool pool_;
  RopePool::Root rope_ = 0;
  std::uint64_t cursor_ = 0;
  std::vector<std::optional<RopePool::Root>> cuts_;  // unset once pasted
};

class SpanLoad {
 public:
  SpanLoad(const io::File& file, std::uint64_t page_count, const LoadRequest& request,
           const SpanObserver& observer, SpanWorld& world)
      : file_(file),
        request_(request),
        observer_(observer),
        world_(world),
        pages_(file, page_count),
        memory_(std::min(request.max_memory_bytes, k_max_u32)) {}

  Result<void> run(const Slots& slots, const Header& header) {
    VARVE_ASSIGN(SpanTree tree, SpanTree::read(pages_, slots, world_.slot, memory_));
    for (const auto& [first, end] : tree.pages().runs()) {
      for (std::uint64_t page = first; page < end; ++page) {
        world_.pages[page] = PageRole::table;
      }
    }
    if (const auto& fault = tree.fault()) {
      return std::unexpected(*fault);
    }
    VARVE_ASSIGN(const std::string table, chain(tree, header.schema_table, slots));
    VARVE_ASSIGN(std::string flushed, chain(tree, header.root_allocation, slots));
    VARVE_TRY(chain(tree, header.consolidator_state, slots));
    auto schema = decode_span_types(base::as_bytes(table));
    if (!schema || schema->fingerprint != header.root_fingerprint) {
      return unknown(world_.slot * k_page_bytes, "this header has no schema with its fingerprint");
    }
    world_.schema = std::move(*schema);
    if (observer_.flushed) {
      VARVE_TRY(observer_.flushed(base::as_bytes(flushed)));
    }
    SpanSequence sequence(std::move(flushed));
    for (std::optional<PageNumber> first = header.journal_pointer; first;) {
      ++world_.journal_epoch;
      VARVE_ASSIGN(first, segment(*first, sequence));
    }
    world_.value = sequence.value();
    return {};
  }

 private:
  std::unexpected<Error> unknown(std::uint64_t offset, const char* what) const {
    return unknown_in_span_file(file_, offset, what);
  }
  Result<void> charge(std::uint64_t bytes) {
    if (bytes > memory_) {
      return fail(ErrorCode::limit, word::limit,
                  "the value and its journal exceed --max-memory or 4 GiB", file_.path());
    }
    memory_ -= bytes;
    return {};
  }

  // The bytes at `address` of a valid page; nullopt if they are not all in its content.
  static std::optional<base::ByteSpan> within(const PageView& page, std::uint64_t address,
                                              std::uint64_t length) {
    const std::uint64_t offset = address % k_page_bytes;
    if (offset < k_content_offset || offset - k_content_offset + length > page.content.size()) {
      return std::nullopt;
    }
    return page.content.subspan(offset - k_content_offset, length);
  }

  Result<base::ByteSpan> span_bytes(const SpanEntry& span, const Slots& slots) {
    const std::uint64_t number = span.address / k_page_bytes;
    const bool ref = span.form == SpanEntry::Form::ref;
    if (!ref && number < k_slot_count) {
      return base::ByteSpan(slots.bytes[number]).subspan(span.address % k_page_bytes, span.length);
    }
    const Fault outside{word::reference, 0, {}, {}};
    if (number < k_first_free_page || number >= pages_.page_count()) {
      return bad_span_page(file_, number, outside);
    }
    world_.pages.try_emplace(number, PageRole::data);
    VARVE_ASSIGN(const base::ByteSpan page, pages_.page(number));
    const auto view =
        expect_page(page, ref ? k_kind_data : k_kind_table, slots.slot[world_.slot].header.epoch);
    const auto bytes = view ? within(*view, span.address, span.length) : std::nullopt;
    if (!bytes) {
      return bad_span_page(file_, number, view ? outside : view.error());
    }
    return *bytes;
  }

  Result<std::string> chain(SpanTree& tree, Id head, const Slots& slots) {
    const auto spans = tree.follow(head);
    if (!spans) {
      return unknown(world_.slot * k_page_bytes,
                     "a chain names a span twice, or one that has no entry");
    }
    std::string out;
    for (const SpanEntry& span : *spans) {
      VARVE_TRY(charge(span.length));
      if (span.form == SpanEntry::Form::zero) {
        out.append(span.length, '\0');
      } else {
        VARVE_ASSIGN(const base::ByteSpan bytes, span_bytes(span, slots));
        out += base::as_text(bytes);
      }
    }
    return out;
  }

  // Copies a record's external bytes to `copy`. False if their page did not reach the disk.
  Result<bool> fetch(SpanRecord& record, std::uint64_t address, base::Bytes& copy) {
    const std::uint64_t number = address / k_page_bytes;
    const std::uint64_t offset = address % k_page_bytes;
    if (number < k_first_free_page || offset < k_content_offset ||
        offset + record.length > k_content_offset + k_max_page_content) {
      return bad_span_page(file_, number, {word::reference, 0, {}, {}});
    }
    if (number >= pages_.page_count()) {
      return false;
    }
    VARVE_ASSIGN(const base::ByteSpan page, pages_.page(number));
    const auto view = expect_page(page, k_kind_data, world_.journal_epoch);
    const auto bytes = view && view->epoch == world_.journal_epoch
                           ? within(*view, address, record.length)
                           : std::nullopt;
    if (!bytes || base::crc32c(*bytes) != record.external_crc) {
      return false;
    }
    world_.pages.try_emplace(number, PageRole::data);
    copy.assign(bytes->begin(), bytes->end());
    record.bytes = copy;
    return true;
  }

  // False if the transaction is part of a torn tail. Sets `sealed` to the page that a seal names.
  Result<bool> replay(const JournalTransaction& transaction, SpanSequence& sequence,
                      std::optional<PageNumber>& sealed) {
    const std::uint64_t offset = transaction.start.file_offset();
    VARVE_TRY(charge(transaction.records.size()));
    auto records = decode_span_records(transaction.records);
    if (!records) {
      return unknown(offset, "a transaction has a record that this build does not know");
    }
    std::vector<SpanEdit> edits;
    std::vector<base::Bytes> external(records->size());
    for (SpanRecord& record : *records) {
      VARVE_TRY(charge(k_bytes_per_span_record + (record.external_address ? record.length : 0)));
      if (const auto address = record.external_address) {
        VARVE_ASSIGN(const bool stored, fetch(record, *address, external[edits.size()]));
        if (!stored) {
          return false;
        }
      }
      edits.push_back({record, 0});
    }
    for (SpanEdit& edit : edits) {
      if (edit.record.kind == SpanRecord::Kind::seal) {
        sealed = static_cast<PageNumber>(edit.record.number);
      } else if (!sequence.apply(edit)) {
        return unknown(offset, "a record names a range or a cut that does not exist");
      }
    }
    if (observer_.transaction) {
      VARVE_TRY(observer_.transaction(world_.transactions, transaction, edits));
    }
    ++world_.transactions;
    world_.records += edits.size();
    return true;
  }

  // Returns the first page of the next segment if this one is sealed.
  Result<std::optional<PageNumber>> segment(PageNumber first, SpanSequence& sequence) {
    PageReader reader(file_, pages_.page_count());
    JournalWalker walker(reader, world_.journal_epoch, first, request_.max_memory_bytes);
    sequence.begin_journal();
    std::optional<PageNumber> sealed;
    Result<bool> complete = true;
    while (complete.value_or(false) && !sealed) {
      VARVE_ASSIGN(const auto transaction, walker.next());
      if (!transaction) {
        break;
      }
      complete = replay(*transaction, sequence, sealed);
      if (!complete.value_or(true)) {
        world_.torn_at = transaction->start.file_offset();
      }
    }
    if (observer_.segment_end) {
      observer_.segment_end(walker.reached());
    }
    for (const PageNumber page : walker.pages()) {
      if (!world_.pages.try_emplace(page, PageRole::journal).second) {
        return bad_span_page(file_, page, {word::journal_in_use, 0, {}, {}});
      }
    }
    VARVE_TRY(complete);
    VARVE_TRY(examine_stop(walker, reader));
    return sealed;
  }

  Result<void> examine_stop(const JournalWalker& walker, PageReader& reader) {
    const StopReason stop = walker.stop_reason();
    const std::uint64_t offset = walker.stop_place().file_offset();
    if (stop == StopReason::transaction_over_memory) {
      return charge(UINT64_MAX);
    }
    if (stop == StopReason::next_below_two || stop == StopReason::next_repeated) {
      return bad_span_page(file_, walker.reached().back(), {word::journal_next, 0, {}, {}});
    }
    if (stop == StopReason::length || stop == StopReason::transaction_crc ||
        stop == StopReason::trailer_crc) {
      const auto decodes = [](base::ByteSpan bytes) {
        return decode_span_records(bytes).has_value();
      };
      VARVE_ASSIGN(const auto corrupt,
                   find_corrupt_byte(reader, world_.journal_epoch, walker.checkpoint(),
                                     request_.max_memory_bytes, decodes));
      if (corrupt) {
        auto error = fail(ErrorCode::damaged, word::corrupt_transaction,
                          "a transaction has a corrupt byte at file offset " +
                              std::to_string(corrupt->repair.offset) +
                              ", and committed transactions follow it",
                          file_.path());
        error.error().offset = offset;
        error.error().expected = Number::hex8(base::u8(corrupt->repair.value));
        error.error().actual = Number::hex8(base::u8(corrupt->found));
        return error;
      }
    }
    if (walker.went_on() && !file_.locked_elsewhere()) {
      world_.torn_at = offset;
    }
    return {};
  }

  const io::File& file_;
  const LoadRequest& request_;
  const SpanObserver& observer_;
  SpanWorld& world_;
  PageReader pages_;
  std::uint64_t memory_;
};

// Whether the file was consolidated, and has only gained a journal since. Its second header is
// written by the next flush, which would have left other pages, or the journal that follows it.
Result<bool> awaits_second_header(const io::File& file, const Slots& slots, const SpanWorld& world,
                                  const LoadRequest& request, std::uint64_t page_count) {
  if (world.slot != 0 ||
      std::ranges::any_of(slots.bytes[1], [](std::byte b) { return b != std::byte{0}; })) {
    return false;
  }
  const std::uint64_t epoch = slots.slot[0].header.epoch;
  PageReader pages(file, page_count);
  for (std::uint64_t number = k_first_free_page; number < page_count; ++number) {
    const auto role = world.pages.find(number);
    const bool is_used = role != world.pages.end();
    if (is_used && role->second == PageRole::journal) {
      continue;
    }
    VARVE_ASSIGN(const base::ByteSpan bytes, pages.page(number));
    // The journal's large values are in data pages of its own epoch.
    if (const auto page = decode_page(bytes)) {
      if (page->epoch < epoch || (page->epoch > epoch && !is_used)) {
        return false;
      }
      continue;
    }
    JournalWalker later(pages, world.journal_epoch + 1, static_cast<PageNumber>(number),
                        request.max_memory_bytes);
    VARVE_ASSIGN(const auto transaction, later.next());
    if (transaction || later.went_on()) {
      return false;
    }
  }
  return true;
}

}  // namespace

Result<void> load_span_world(const io::File& file, const LoadRequest& request,
                             const SpanObserver& observer, SpanWorld& world) {
  VARVE_ASSIGN(const io::FileIdentity identity, file.identity());
  VARVE_ASSIGN(const Slots slots, read_slots(file));
  VARVE_ASSIGN(const auto slot, choose_slot(slots, identity.size_bytes, request.generation,
                                            Policy::strict(file.path())));
  world.slot = slot.value_or(0);
  const Header& header = slots.slot[world.slot].header;
  world.header = header;
  world.journal_epoch = header.epoch;
  const std::uint64_t page_count = std::min(identity.size_bytes / k_page_bytes, k_max_pages);
  VARVE_ASSIGN(const bool consolidated, is_consolidated(file, slots, header, page_count));
  world.other_slot_corrupt =
      header.epoch > 0 && !slots.slot[1 - world.slot].valid() && !consolidated;
  VARVE_TRY(SpanLoad(file, page_count, request, observer, world).run(slots, header));
  if (world.other_slot_corrupt) {
    VARVE_ASSIGN(const bool awaits, awaits_second_header(file, slots, world, request, page_count));
    world.other_slot_corrupt = !awaits;
  }
  return {};
}

}  // namespace varve::kladde
