// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/state/span_world.hpp"

#include <algorithm>
#include <utility>

#include "base/checksum.hpp"
#include "kladde/read/journal_repair.hpp"
#include "kladde/state/rope.hpp"
#include "kladde/state/span_other_slot.hpp"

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

bool span_records_decode(base::ByteSpan bytes) { return decode_span_records(bytes).has_value(); }

class SpanLoad {
 public:
  SpanLoad(const io::File& file, const LoadRequest& request, const SpanObserver& observer,
           SpanWorld& world)
      : file_(file),
        request_(request),
        observer_(observer),
        world_(world),
        header_(world.header()),
        pages_(file, world.page_count),
        memory_(std::min(request.max_memory_bytes, k_max_u32)) {}

  // Fails only with errors of reading, and at the memory limit.
  Result<void> run() {
    VARVE_ASSIGN(SpanTree tree, SpanTree::read(pages_, world_.slots, world_.slot, memory_));
    for (const auto& [first, end] : tree.pages().runs()) {
      for (std::uint64_t page = first; page < end; ++page) {
        world_.pages[page] = PageRole::table;
      }
    }
    for (const Finding& fault : tree.faults()) {
      refuse(fault);
    }
    if (tree.is_complete()) {
      VARVE_TRY(read_chains(tree));
    }
    world_.journal_epoch = header_.epoch;
    for (std::optional<PageNumber> first = header_.journal_pointer; first;) {
      ++world_.journal_epoch;
      VARVE_ASSIGN(first, segment(*first));
    }
    VARVE_TRY(examine_other_slot(file_, request_.max_memory_bytes, world_));
    if (lacks_schema_) {
      refuse(without_schema());
    }
    if (sequence_) {
      world_.value = sequence_->value();
    }
    return {};
  }

  // The first finding because of which there is no value.
  const std::optional<Finding>& refusal() const { return refusal_; }

 private:
  // From here on, only checksums and encodings are checked.
  void refuse(Finding finding) {
    sequence_.reset();
    if (finding.unit == "page" && !world_.bad_pages.insert(finding.offset / k_page_bytes)) {
      return;  // many spans share one page
    }
    if (!refusal_) {
      refusal_ = finding;
    }
    world_.findings.push_back(std::move(finding));
  }
  void refuse_page(std::uint64_t number, const Fault& fault) {
    refuse(bad_span_page(header_, number, fault));
  }
  void end_as_torn(std::uint64_t offset, std::string message) {
    world_.torn_at = offset;
    Finding finding = aside(Severity::error, word::torn_tail, offset, std::move(message));
    finding.verdict = Verdict::torn;
    world_.findings.push_back(std::move(finding));
  }

  Result<void> charge(std::uint64_t bytes) {
    if (bytes > memory_) {
      return fail(ErrorCode::limit, word::limit,
                  "the value and its journal exceed --max-memory or 4 GiB", file_.path());
    }
    memory_ -= bytes;
    return {};
  }

  // The first flush brings the schema, so a sign of that flush means that its header is needed.
  Finding without_schema() const {
    if (header_.epoch == 0 && header_.schema_table == 0 &&
        (world_.slots.slot[1].valid() || world_.other_slot != OtherSlot::expected)) {
      return page_finding(1, "header", {word::no_header, 0, {}, {}},
                          "the header in slot 0 is from before the first flush, so the file cannot "
                          "be read without the one in slot 1");
    }
    Finding finding = newer_in_span_file(world_.slot * k_page_bytes, {});
    finding.message = k_no_known_span_schema;
    return finding;
  }

  Result<void> read_chains(SpanTree& tree) {
    VARVE_ASSIGN(const auto table, chain(tree, header_.schema_table));
    VARVE_ASSIGN(auto flushed, chain(tree, header_.root_allocation));
    VARVE_TRY(chain(tree, header_.consolidator_state));
    auto schema = table ? decode_span_types(base::as_bytes(*table)) : std::nullopt;
    lacks_schema_ = table && (!schema || schema->fingerprint != header_.root_fingerprint);
    if (refusal_ || lacks_schema_ || !schema || !flushed) {
      return {};
    }
    world_.schema = std::move(*schema);
    if (observer_.flushed) {
      VARVE_TRY(observer_.flushed(base::as_bytes(*flushed)));
    }
    sequence_.emplace(std::move(*flushed));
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

  // nullopt if its page is refused.
  Result<std::optional<base::ByteSpan>> span_bytes(const SpanEntry& span) {
    const std::uint64_t number = span.address / k_page_bytes;
    const bool ref = span.form == SpanEntry::Form::ref;
    if (!ref && number < k_slot_count) {
      return base::ByteSpan(world_.slots.bytes[number])
          .subspan(span.address % k_page_bytes, span.length);
    }
    const Fault outside{word::reference, 0, {}, {}};
    if (number < k_first_free_page || number >= pages_.page_count()) {
      refuse_page(number, outside);
      return std::nullopt;
    }
    world_.pages.try_emplace(number, PageRole::data);
    VARVE_ASSIGN(const base::ByteSpan page, pages_.page(number));
    const auto view = expect_page(page, ref ? k_kind_data : k_kind_table, header_.epoch);
    const auto bytes = view ? within(*view, span.address, span.length) : std::nullopt;
    if (!bytes) {
      refuse_page(number, view ? outside : view.error());
    }
    return bytes;
  }

  // nullopt if a part of it is refused.
  Result<std::optional<std::string>> chain(SpanTree& tree, Id head) {
    const auto spans = tree.follow(head);
    if (!spans) {
      refuse(unknown_in_span_file(world_.slot * k_page_bytes,
                                  "a chain names a span twice, or one that has no entry"));
      return std::nullopt;
    }
    std::string out;
    bool is_complete = true;
    for (const SpanEntry& span : *spans) {
      VARVE_TRY(charge(span.length));
      if (span.form == SpanEntry::Form::zero) {
        out.append(span.length, '\0');
        continue;
      }
      VARVE_ASSIGN(const auto bytes, span_bytes(span));
      is_complete = is_complete && bytes;
      out += base::as_text(bytes.value_or(base::ByteSpan()));
    }
    return is_complete ? std::optional(std::move(out)) : std::nullopt;
  }

  // A record's external bytes; nullopt if `page` does not have them.
  std::optional<base::ByteSpan> external_bytes(base::ByteSpan page, const SpanRecord& record,
                                               std::uint64_t address) const {
    const auto view = expect_page(page, k_kind_data, world_.journal_epoch);
    const auto bytes = view && view->epoch == world_.journal_epoch
                           ? within(*view, address, record.length)
                           : std::nullopt;
    return bytes && base::crc32c(*bytes) == record.external_crc ? bytes : std::nullopt;
  }

  // Copies a record's external bytes to `copy`. False if their page did not reach the disk.
  Result<bool> fetch(SpanRecord& record, std::uint64_t address, base::Bytes& copy) {
    const std::uint64_t number = address / k_page_bytes;
    const std::uint64_t offset = address % k_page_bytes;
    if (number < k_first_free_page || offset < k_content_offset ||
        offset + record.length > k_content_offset + k_max_page_content) {
      refuse_page(number, {word::reference, 0, {}, {}});
      return true;
    }
    if (number >= pages_.page_count()) {
      return false;
    }
    VARVE_ASSIGN(const base::ByteSpan page, pages_.page(number));
    if (const auto bytes = external_bytes(page, record, address)) {
      copy.assign(bytes->begin(), bytes->end());
      record.bytes = copy;
    } else if (const auto view = decode_page(page);
               !view && external_bytes(with_bit_corrected(page), record, address)) {
      refuse_page(number, view.error());  // a lost write does not leave a single wrong bit
    } else {
      world_.missing_page = number;
      return false;
    }
    world_.pages.try_emplace(number, PageRole::data);
    return true;
  }

  // `start` is where the previous transaction ended. Returns the page that a seal names.
  Result<std::optional<PageNumber>> replay(const JournalTransaction& transaction, Place start) {
    const std::uint64_t offset = transaction.start.file_offset();
    VARVE_TRY(charge(transaction.records.size()));
    auto records = decode_span_records(transaction.records);
    if (!records) {
      refuse(
          newer_in_span_file(offset, "a transaction has a record that this build does not know"));
    }
    // The tail is still decoded, since a repair must not cut off newer data.
    if (!records || world_.torn_at) {
      return std::nullopt;
    }
    std::vector<SpanEdit> edits;
    std::vector<base::Bytes> external(records->size());
    for (SpanRecord& record : *records) {
      VARVE_TRY(charge(k_bytes_per_span_record + (record.external_address ? record.length : 0)));
      if (const auto address = record.external_address) {
        VARVE_ASSIGN(const bool stored, fetch(record, *address, external[edits.size()]));
        if (!stored) {
          end_as_torn(start.file_offset(),
                      "a transaction's external bytes are missing, so it and any later ones are "
                      "ignored");
          return std::nullopt;
        }
      }
      edits.push_back({record, 0});
    }
    std::optional<PageNumber> sealed;
    for (SpanEdit& edit : edits) {
      if (edit.record.kind == SpanRecord::Kind::seal) {
        sealed = static_cast<PageNumber>(edit.record.number);
      } else if (sequence_ && !sequence_->apply(edit)) {
        refuse(unknown_in_span_file(offset, "a record names a range or a cut that does not exist"));
      }
    }
    if (sequence_ && observer_.transaction) {
      VARVE_TRY(observer_.transaction(world_.transactions, transaction, edits));
    }
    ++world_.segment_transactions;
    ++world_.transactions;
    world_.records += edits.size();
    return sealed;
  }

  // Returns the first page of the next segment if this one is sealed.
  Result<std::optional<PageNumber>> segment(PageNumber first) {
    PageReader reader(file_, pages_.page_count());
    JournalWalker walker(reader, world_.journal_epoch, first, request_.max_memory_bytes);
    if (sequence_) {
      sequence_->begin_journal();
    }
    world_.segment_transactions = 0;
    std::optional<PageNumber> sealed;
    for (bool more = true; more && !sealed;) {
      const Place start = walker.stop_place();
      VARVE_ASSIGN(const auto transaction, walker.next());
      if (transaction) {
        VARVE_ASSIGN(sealed, replay(*transaction, start));
      } else {
        VARVE_ASSIGN(more, examine_stop(walker, reader));
      }
    }
    world_.stop = walker.stop_reason();
    if (observer_.segment_end) {
      observer_.segment_end(walker.reached());
    }
    for (const PageNumber page : walker.pages()) {
      if (!world_.pages.try_emplace(page, PageRole::journal).second) {
        refuse_page(page, {word::journal_in_use, 0, {}, {}});
        return std::nullopt;
      }
    }
    return sealed;
  }

  // Returns true if the walk resumes past a corrupt byte.
  Result<bool> examine_stop(JournalWalker& walker, PageReader& reader) {
    const StopReason stop = walker.stop_reason();
    const Place place = walker.stop_place();
    if (stop == StopReason::transaction_over_memory) {
      VARVE_TRY(charge(UINT64_MAX));
    }
    if (stop == StopReason::next_below_two || stop == StopReason::next_repeated) {
      refuse_page(walker.reached().back(), {word::journal_next, 0, {}, {}});
      return false;
    }
    if (world_.torn_at) {
      return false;
    }
    VARVE_ASSIGN(auto cut,
                 find_cut_journal(file_, world_.file_bytes, walker, request_.max_memory_bytes));
    if (cut) {
      world_.is_journal_cut = true;
      refuse(*std::move(cut));
      return false;
    }
    std::optional<CorruptByte> corrupt;
    if (stop == StopReason::length || stop == StopReason::transaction_crc ||
        stop == StopReason::trailer_crc) {
      VARVE_ASSIGN(corrupt, find_corrupt_byte(reader, world_.journal_epoch, walker.checkpoint(),
                                              request_.max_memory_bytes, span_records_decode));
    }
    if (corrupt && !corrupt->is_in_last) {
      refuse(corrupt_transaction(*corrupt, place, world_.transactions));
      world_.repairs.push_back(corrupt->repair);
      walker.resume_with(corrupt->repair);
      return world_.repairs.size() < k_max_journal_repairs;
    }
    if (file_.locked_elsewhere()) {
      return false;  // a writer may be in the middle of this transaction
    }
    if (corrupt) {
      world_.repairs.push_back(corrupt->repair);
      end_as_torn(place.file_offset(), "the last transaction has a wrong byte at file offset " +
                                           std::to_string(corrupt->repair.offset) +
                                           ", and is ignored; `varve repair` recovers it");
    } else if (walker.went_on()) {
      end_as_torn(place.file_offset(),
                  "the journal ends in an unfinished transaction, which is ignored");
    } else if (stop == StopReason::pointer_past_end && world_.file_bytes % k_page_bytes != 0) {
      end_as_torn(world_.page_count * k_page_bytes,
                  "the file ends in a partial page, so its journal may have been cut off");
    } else if (place.page >= k_first_free_page && place.page < reader.page_count()) {
      VARVE_ASSIGN(const base::ByteSpan page, reader.page(place.page));
      if (std::ranges::any_of(page.subspan(place.offset),
                              [](std::byte b) { return b != std::byte{0}; })) {
        world_.unproven_at = place.file_offset();
      }
    }
    return false;
  }

  const io::File& file_;
  const LoadRequest& request_;
  const SpanObserver& observer_;
  SpanWorld& world_;
  const Header& header_;
  PageReader pages_;
  std::uint64_t memory_;
  std::optional<SpanSequence> sequence_;  // unset after a refusal
  std::optional<Finding> refusal_;
  bool lacks_schema_ = false;
};

}  // namespace

Result<void> load_span_world(const io::File& file, const LoadRequest& request,
                             const SpanObserver& observer, SpanWorld& world) {
  VARVE_ASSIGN(const io::FileIdentity identity, file.identity());
  world.file_bytes = identity.size_bytes;
  world.page_count = std::min(identity.size_bytes / k_page_bytes, k_max_pages);
  VARVE_ASSIGN(world.slots, read_slots_for(file, request));
  const Policy strict = Policy::strict(file.path());
  FindingList of_header;
  VARVE_ASSIGN(const auto slot, choose_slot(world.slots, world.file_bytes, request.generation,
                                            Policy::report(of_header)));
  if (!slot) {
    world.findings = of_header.findings();
    return strict.complain(world.findings.front());
  }
  world.slot = *slot;
  SpanLoad load(file, request, observer, world);
  if (auto loaded = load.run(); !loaded) {
    if (loaded.error().code == ErrorCode::limit) {
      world.findings.push_back(to_finding(loaded.error()));
      world.findings.back().file.clear();
    }
    return loaded;
  }
  const auto& refusal = load.refusal();
  return refusal ? strict.complain(*refusal) : Result<void>();
}

}  // namespace varve::kladde
