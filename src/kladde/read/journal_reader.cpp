// SPDX-License-Identifier: MIT OR Apache-2.0
// The journal of a world: read with the rules that a checksum does not cover, and replayed.
#include <algorithm>
#include <utility>

#include "base/endian.hpp"
#include "kladde/read/journal_repair.hpp"
#include "kladde/read/newer.hpp"
#include "kladde/read/reader.hpp"
#include "kladde/read/sizes.hpp"

namespace varve::kladde {

namespace {

bool records_decode(base::ByteSpan records) {
  RecordDecoder decoder(records);
  auto record = decoder.next();
  while (record && *record) {
    record = decoder.next();
  }
  return record.has_value();
}

// Whether the rest of the page behind a place is zero.
Result<bool> rest_is_zero(PageReader& pages, Place place) {
  if (place.page < k_first_free_page || place.page >= pages.page_count()) {
    return true;
  }
  VARVE_ASSIGN(const base::ByteSpan bytes, pages.page(place.page));
  const auto rest = bytes.subspan(place.offset);
  return std::all_of(rest.begin(), rest.end(), [](std::byte b) { return b == std::byte{0}; });
}

class JournalRead {
 public:
  JournalRead(const io::File& file, const World& world, const LoadRequest& request,
              const Policy& policy, const TakeTransaction& take, const SeeMalformed& malformed)
      : file_(file),
        world_(world),
        request_(request),
        policy_(policy),
        take_(take),
        see_malformed_(malformed),
        pages_(file, world.page_count, request.threads),
        start_(request.journal_start.value_or(JournalPosition{
            {{world.header.journal_pointer, 0}, chain_start(world.header.epoch + 1)}})),
        walker_(pages_, start_.checkpoint, request.max_memory_bytes) {}

  Result<Journal> run() {
    out_.epoch = world_.header.epoch + 1;
    const PageNumber pointer = world_.header.journal_pointer;
    out_.pointer_unusable = pointer < k_first_free_page;
    if (world_.uses(pointer) && pointer >= k_first_free_page) {
      VARVE_TRY(complain_in_use(pointer));
      out_.stop = StopReason::no_page;
      return std::move(out_);
    }
    if (request_.sum_journal_pages) {
      walker_.record_sums(out_.sums);
    }
    out_.transactions = start_.transactions;
    for (;;) {
      VARVE_ASSIGN(auto transaction, walker_.next());
      if (transaction) {
        transaction->index += start_.transactions;
      }
      VARVE_ASSIGN(const bool more, transaction ? take(*transaction) : examine_stop());
      if (!more) {
        break;
      }
    }
    VARVE_TRY(fill_in());
    VARVE_TRY(check_pages());
    VARVE_ASSIGN(auto cut,
                 find_cut_journal(file_, world_.file_bytes, walker_, request_.max_memory_bytes));
    if (cut) {
      VARVE_TRY(policy_.complain(*std::move(cut)));
    }
    return std::move(out_);
  }

 private:
  // Returns true if the walk resumes past a repaired byte.
  Result<bool> examine_stop() {
    VARVE_ASSIGN(out_.tail_is_zero, rest_is_zero(pages_, walker_.stop_place()));
    const StopReason stop = walker_.stop_reason();
    if (out_.tail_is_zero || (stop != StopReason::length && stop != StopReason::transaction_crc &&
                              stop != StopReason::trailer_crc)) {
      return false;
    }
    VARVE_ASSIGN(const auto corrupt, find_corrupt_byte(pages_, out_.epoch, walker_.checkpoint(),
                                                       request_.max_memory_bytes, records_decode));
    if (!corrupt || corrupt->is_in_last) {
      return false;
    }
    VARVE_TRY(
        policy_.complain(corrupt_transaction(*corrupt, walker_.stop_place(), out_.transactions)));
    out_.corrupt = !request_.mend_slots || out_.repairs.size() == k_max_journal_repairs;
    if (!out_.corrupt) {
      out_.repairs.push_back(corrupt->repair);
      walker_.resume_with(corrupt->repair);
    }
    return !out_.corrupt;
  }

  Result<bool> take(const JournalTransaction& transaction) {
    ++out_.transactions;
    records_.clear();
    RecordDecoder decoder(transaction.records);
    for (;;) {
      auto record = decoder.next();
      if (!record) {
        Finding finding = malformed_transaction(transaction, record.error(), "is malformed");
        if (has_newer_version(world_.header) && record.error().actual.value > k_record_move) {
          ++out_.newer;
          finding = as_newer(std::move(finding),
                             "transaction " + std::to_string(transaction.index) + " has a record");
        }
        return refuse(transaction, std::move(finding));
      }
      if (!*record) {
        break;
      }
      records_.push_back(**record);
    }
    VARVE_ASSIGN(const auto too_large, find_too_large(transaction));
    if (too_large) {
      return refuse(transaction,
                    malformed_transaction(transaction, *too_large,
                                          "makes an allocation larger than 2^32-1 bytes"));
    }
    out_.records += records_.size();
    for (const Record& record : records_) {
      ++out_.records_by_kind[static_cast<std::size_t>(record.kind)];
    }
    return take_ ? take_(transaction, records_) : Result<bool>(true);
  }

  Result<bool> refuse(const JournalTransaction& transaction, Finding finding) {
    ++out_.malformed;
    VARVE_TRY(policy_.complain(std::move(finding)));
    if (see_malformed_) {
      see_malformed_(transaction);
    }
    return true;
  }

  // The first splice that grows its allocation beyond the size bound. Behind a malformed
  // transaction sizes mean nothing.
  Result<std::optional<Fault>> find_too_large(const JournalTransaction& transaction) {
    if (out_.malformed > 0 || !may_be_too_large()) {
      return std::nullopt;
    }
    if (!sizes_) {
      VARVE_TRY(replay_sizes(transaction.index));
    }
    for (const Record& record : records_) {
      const std::uint64_t size = sizes_->apply(record);
      if (size > k_max_u32) {
        return Fault{word::transaction, record.position, Number::decimal(k_max_u32),
                     Number::decimal(size)};
      }
    }
    return std::nullopt;
  }

  // Whether the records at hand may lead to a size beyond the bound, by what all sizes so far are
  // below: sizes one by one would cost every store what next to none has.
  bool may_be_too_large() {
    for (const Record& record : records_) {
      std::uint64_t end = std::uint64_t{record.offset} + record.length;
      if (record.kind == RecordKind::splice) {
        if (!std::exchange(any_splice_, true)) {
          for (const auto& [id, allocation] : world_.allocations) {
            largest_ = std::max<std::uint64_t>(largest_, allocation.size);
          }
        }
        end = std::max(largest_, std::uint64_t{record.offset} + record.old_length) + record.length;
      }
      largest_ = std::max(largest_, end);
    }
    return any_splice_ && largest_ > k_max_u32;
  }

  // The sizes before the transaction of that number.
  Result<void> replay_sizes(std::uint64_t index) {
    sizes_.emplace([&](Id id) {
      const auto found = world_.allocations.find(id);
      return found == world_.allocations.end() ? 0 : found->second.size;
    });
    PageReader pages(file_, world_.page_count, request_.threads);
    JournalWalker walker(pages, world_.header.epoch + 1, world_.header.journal_pointer,
                         request_.max_memory_bytes);
    for (const ByteRepair& repair : out_.repairs) {
      walker.resume_with(repair);
    }
    while (walker.transactions() < index) {
      VARVE_ASSIGN(const auto transaction, walker.next());
      if (!transaction) {
        return changed_while_read(file_, walker.stop_place().file_offset());
      }
      RecordDecoder decoder(transaction->records);
      for (auto record = decoder.next(); record && *record; record = decoder.next()) {
        sizes_->apply(**record);
      }
    }
    return {};
  }

  static Finding malformed_transaction(const JournalTransaction& transaction, const Fault& fault,
                                       const char* what) {
    Finding finding;
    finding.code = fault.word;
    finding.offset = transaction.start.file_offset();
    finding.length = transaction.start.page == transaction.end.page
                         ? transaction.end.offset - transaction.start.offset
                         : 0;
    finding.unit = "transaction";
    finding.index = transaction.index;
    finding.expected = fault.expected;
    finding.actual = fault.actual;
    const auto position = static_cast<std::uint32_t>(fault.offset);
    finding.message = "transaction " + std::to_string(transaction.index) +
                      " has a matching checksum, but its record at file offset " +
                      std::to_string(transaction.place_of(position).file_offset()) + " " + what;
    return finding;
  }

  // Whether a writer is at work: what ends here is a transaction that it has not finished, or one
  // that goes on behind the file's end as this look at it knows it.
  Result<bool> is_written_to() const {
    VARVE_ASSIGN(const io::FileIdentity now, file_.identity());
    return now.size_bytes > world_.file_bytes || file_.locked_elsewhere();
  }

  Result<void> fill_in() {
    out_.stop = walker_.stop_reason();
    out_.stop_place = walker_.stop_place();
    out_.stop_chain = walker_.chain();
    if (walker_.went_on() && !out_.corrupt) {
      VARVE_ASSIGN(const bool live, is_written_to());
      out_.went_on = !live;
    }
    out_.pages.assign(walker_.pages().begin(), walker_.pages().end());
    out_.reached.assign(walker_.reached().begin(), walker_.reached().end());
    if (!out_.pages.empty()) {
      out_.stream_bytes = (out_.pages.size() - 1) * k_page_bytes + out_.stop_place.offset;
    }
    return {};
  }

  Result<void> complain_in_use(PageNumber page) {
    return policy_.complain(
        page_finding(page, "journal page", {word::journal_in_use, 0, {}, {}},
                     "the journal continues in page " + std::to_string(page) +
                         ", which the table uses: the next append would overwrite live data"));
  }

  // What a matching checksum says, but no writer may say.
  Result<void> check_pages() {
    for (const PageNumber page : out_.reached) {
      if (world_.uses(page)) {
        VARVE_TRY(complain_in_use(page));
      }
    }
    if (out_.stop == StopReason::next_below_two || out_.stop == StopReason::next_repeated) {
      const PageNumber last = out_.reached.back();
      Finding finding = page_finding(
          last, "journal page", {word::journal_next, 0, {}, {}},
          std::string("a page trailer with a matching checksum: ") + to_text(out_.stop));
      finding.offset += k_next_offset;
      finding.length = k_page_bytes - k_next_offset;
      VARVE_TRY(policy_.complain(std::move(finding)));
    }
    if (out_.stop == StopReason::transaction_over_memory) {
      Finding finding;
      finding.code = word::limit;
      finding.verdict = Verdict::unknown;
      finding.unit = "transaction";
      finding.index = out_.transactions;
      finding.offset = out_.stop_place.file_offset();
      finding.message = to_text(out_.stop);
      VARVE_TRY(policy_.complain(std::move(finding)));
    }
    return {};
  }

  const io::File& file_;
  const World& world_;
  const LoadRequest& request_;
  const Policy& policy_;
  const TakeTransaction& take_;
  const SeeMalformed& see_malformed_;
  PageReader pages_;
  JournalPosition start_;
  JournalWalker walker_;
  Journal out_;
  std::vector<Record> records_;
  bool any_splice_ = false;
  std::uint64_t largest_ = 0;   // no allocation is larger, once there was a splice
  std::optional<Sizes> sizes_;  // once it matters
};

}  // namespace

Result<Journal> read_journal(const io::File& file, const World& world, const LoadRequest& request,
                             const Policy& policy, const TakeTransaction& take,
                             const SeeMalformed& malformed) {
  return JournalRead(file, world, request, policy, take, malformed).run();
}

Result<PageSet> unproven_pages(const io::File& file, const World& world, PageNumber last) {
  PageReader pages(file, world.page_count);
  PageSet out;
  for (PageNumber page = last; page < world.page_count && !world.uses(page) && out.insert(page);) {
    VARVE_ASSIGN(const base::ByteSpan bytes, pages.page(page));
    page = base::u32le(bytes.data() + k_next_offset);
  }
  return out;
}

Result<Journal> replay_journal(const io::File& file, const World& world, const LoadRequest& request,
                               const Policy& policy, State& state,
                               const std::function<void(const Record&)>& see) {
  // Only a limit can end it: what breaks a rule was not handed over.
  const auto complain = [&](const Fault& fault, std::uint64_t offset, std::uint64_t index) {
    Finding finding;
    finding.code = fault.word;
    finding.verdict = Verdict::unknown;
    finding.offset = offset;
    finding.unit = "transaction";
    finding.index = index;
    finding.expected = fault.expected;
    finding.actual = fault.actual;
    finding.message = "replaying the journal exceeds the memory limit; raise --max-memory";
    return policy.complain(std::move(finding));
  };
  std::uint64_t last_offset = 0;
  bool whole = true;
  const auto replay = [&](const JournalTransaction& transaction,
                          std::span<const Record> records) -> Result<bool> {
    if (!whole) {
      return true;
    }
    last_offset = transaction.start.file_offset();
    for (const Record& record : records) {
      if (see) {
        see(record);
      }
      const auto applied = state.apply(record, transaction.extents);
      if (!applied) {
        VARVE_TRY(complain(applied.error(), last_offset, transaction.index));
        return false;
      }
    }
    return true;
  };
  VARVE_ASSIGN(Journal journal, read_journal(file, world, request, policy, replay,
                                             [&](const JournalTransaction&) { whole = false; }));
  if (const auto settled = state.settle(); !settled) {
    VARVE_TRY(complain(settled.error(), last_offset, journal.transactions - 1));
  }
  return journal;
}

}  // namespace varve::kladde
