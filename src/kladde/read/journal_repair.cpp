// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/read/journal_repair.hpp"

#include <algorithm>
#include <vector>

#include "base/cursor.hpp"
#include "kladde/codec/crc_unwinder.hpp"
#include "kladde/read/policy.hpp"

namespace varve::kladde {

namespace {

constexpr std::uint32_t k_sector_bytes = 512;
// The proof looks past this many further corrupt transactions for an intact successor.
constexpr unsigned k_max_corrupt_successors = 8;

// Whether the first checksum after `start` matches. `page` must contain the whole length prefix.
// True also where only a walk into the next page can decide.
bool first_checksum_may_match(base::ByteSpan page, const Checkpoint& start) {
  const base::ByteSpan rest = page.subspan(start.place.offset);
  base::ByteCursor cursor(rest);
  const auto length = cursor.varint(k_max_length_prefix_bytes);
  if (!length) {
    return false;
  }
  const std::uint64_t available = k_stream_bytes - start.place.offset;
  std::uint64_t covered = cursor.position() + *length;
  if (covered >= available) {
    covered = k_trailer_crc_offset - start.place.offset;
  } else if (covered + k_transaction_crc_bytes > available) {
    return true;
  }
  return base::crc32c(rest.first(covered), start.chain) == base::u32le(rest.data() + covered);
}

class RepairSearch {
 public:
  RepairSearch(PageReader& pages, std::uint64_t epoch, std::uint64_t max_bytes, RecordCheck decodes)
      : pages_(pages), epoch_(epoch), max_bytes_(max_bytes), decodes_(decodes) {}

  // The transaction at `start` as a walk finds it.
  struct Outcome {
    bool intact = false;
    std::optional<CorruptByte> corrupt;
  };

  Result<Outcome> examine(const Checkpoint& start, unsigned depth) {
    JournalWalker walker(pages_, start, max_bytes_);
    VARVE_ASSIGN(const auto unrepaired, walker.next());
    if (unrepaired || depth > k_max_corrupt_successors) {
      return Outcome{unrepaired.has_value(), std::nullopt};
    }
    std::vector<ByteRepair> candidates;
    VARVE_TRY(add_from_mismatch(walker, candidates));
    VARVE_TRY(add_from_length(walker, candidates));
    for (const ByteRepair& repair : candidates) {
      JournalWalker trial(pages_, start, max_bytes_);
      trial.resume_with(repair);
      VARVE_ASSIGN(const auto transaction, trial.next());
      if (!transaction || !decodes_(transaction->records)) {
        continue;
      }
      VARVE_ASSIGN(bool lost, is_lost_sector(repair, start.place, transaction->end));
      if (lost) {
        VARVE_ASSIGN(const bool was_synced,
                     reaches_sync_marker({pages_, trial.checkpoint(), max_bytes_}));
        lost = !was_synced;
      }
      VARVE_ASSIGN(const Outcome next, examine(trial.checkpoint(), depth + 1));
      const bool is_last = !next.intact && !next.corrupt;
      if (lost || (is_last && depth > 0)) {
        break;
      }
      // Read after the successor was seen: a live writer has finished this byte by then.
      std::byte found = repair.value;
      VARVE_TRY(pages_.file().read_at({&found, 1}, repair.offset));
      if (found == repair.value) {
        break;
      }
      return Outcome{false, CorruptByte{repair, found, is_last}};
    }
    return Outcome{};
  }

 private:
  // Bytes that explain the mismatch if the transaction's length is as it was read.
  Result<void> add_from_mismatch(const JournalWalker& walker, std::vector<ByteRepair>& out) {
    const bool trailer = walker.stop_reason() == StopReason::trailer_crc;
    if (!trailer && walker.stop_reason() != StopReason::transaction_crc) {
      return {};
    }
    const Mismatch& mismatch = walker.mismatch();
    const auto add = [&](Place place, std::byte change) -> Result<void> {
      VARVE_ASSIGN(const base::ByteSpan page, pages_.page(place.page));
      out.push_back({place.file_offset(), page[place.offset] ^ change});
      return {};
    };
    const auto reached = walker.reached();
    for (std::uint32_t back = 1; back <= 4; ++back) {
      const std::uint32_t shift = 8 * (4 - back);
      if ((mismatch.difference & ~(0xFFU << shift)) == 0) {
        const std::uint32_t end = mismatch.end.offset;
        const Place place = back <= end
                                ? Place{mismatch.end.page, end - back}
                                : Place{reached[reached.size() - 2],
                                        static_cast<std::uint32_t>(k_stream_bytes) + end - back};
        VARVE_TRY(add(place, static_cast<std::byte>(mismatch.difference >> shift)));
      }
    }
    CrcUnwinder unwinder(mismatch.difference);
    const std::uint32_t first = walker.went_on() ? 0 : walker.stop_place().offset;
    for (std::uint32_t end = std::max(mismatch.end.offset, 4U) - 4; end > first; --end) {
      const bool skipped = end <= k_stream_bytes && end > k_stream_bytes - mismatch.skipped;
      if (const auto change = skipped ? std::nullopt : unwinder.step_back()) {
        VARVE_TRY(add({mismatch.end.page, end - 1}, *change));
      }
    }
    if (!walker.went_on() && walker.chain() == chain_start(epoch_) && is_other_epoch(unwinder)) {
      out.clear();
    }
    return {};
  }

  // Whether the first checksum of the segment matches under an epoch that the file has had. A
  // reader of the older world also meets the journals of the two epochs after its own.
  bool is_other_epoch(CrcUnwinder unwinder) const {
    for (std::size_t i = 0; i < sizeof epoch_; ++i) {
      unwinder.step_back();
    }
    return (epoch_ ^ unwinder.difference()) <= epoch_ + 2;
  }

  // A corrupt length prefix makes the walk compare the wrong bytes, so its values are enumerated.
  Result<void> add_from_length(const JournalWalker& walker, std::vector<ByteRepair>& out) {
    const Checkpoint start = walker.checkpoint();
    const bool in_one_page = start.place.offset + k_max_length_prefix_bytes <= k_stream_bytes;
    Place place = start.place;
    for (std::size_t i = 0; i < k_max_length_prefix_bytes; ++i, ++place.offset) {
      if (place.offset == k_stream_bytes) {
        if (walker.reached().size() < 2) {
          break;
        }
        place = {walker.reached()[1], 0};
      }
      VARVE_ASSIGN(const base::ByteSpan stored, pages_.page(place.page));
      base::Bytes page(stored.begin(), stored.end());
      const std::byte found = page[place.offset];
      for (unsigned change = 1; change < 256; ++change) {
        page[place.offset] = found ^ static_cast<std::byte>(change);
        if (!in_one_page || first_checksum_may_match(page, start)) {
          out.push_back({place.file_offset(), page[place.offset]});
        }
      }
      if (base::u8(found) < 0x80) {
        break;
      }
    }
    return {};
  }

  // Whether the transaction's part of the byte's sector is all zeros. Write-back is unordered, so
  // a power cut can lose that sector and keep the successors.
  Result<bool> is_lost_sector(const ByteRepair& repair, Place start, Place end) {
    const std::uint64_t number = repair.offset / k_page_bytes;
    const auto in_page = static_cast<std::uint32_t>(repair.offset % k_page_bytes);
    const std::uint32_t sector = in_page - in_page % k_sector_bytes;
    const std::uint32_t from = std::max(sector, start.page == number ? start.offset : 0);
    const std::uint32_t to = end.page == number ? std::min(sector + k_sector_bytes, end.offset)
                                                : sector + k_sector_bytes;
    VARVE_ASSIGN(const base::ByteSpan page, pages_.page(number));
    return from < to &&
           std::ranges::all_of(
               page.subspan(from, to - from), [](std::byte b) { return b == std::byte{0}; });
  }

  PageReader& pages_;
  std::uint64_t epoch_;
  std::uint64_t max_bytes_;
  RecordCheck decodes_;
};

}  // namespace

Finding corrupt_transaction(const CorruptByte& corrupt, Place start, std::uint64_t index) {
  Finding finding;
  finding.code = word::corrupt_transaction;
  finding.offset = start.file_offset();
  finding.unit = "transaction";
  finding.index = index;
  finding.expected = Number::hex8(base::u8(corrupt.repair.value));
  finding.actual = Number::hex8(base::u8(corrupt.found));
  finding.message = "transaction " + std::to_string(index) + " has a corrupt byte at file offset " +
                    std::to_string(corrupt.repair.offset) +
                    ", and committed transactions follow it; `varve repair` recovers them";
  return finding;
}

Finding unproven_tail_note(std::uint64_t offset, std::uint64_t transactions) {
  Finding finding;
  finding.severity = Severity::note;
  finding.code = word::unproven_tail;
  finding.offset = offset;
  finding.unit = "transaction";
  finding.index = transactions;
  finding.message =
      "the bytes after the last complete transaction cannot be distinguished from stale ones";
  return finding;
}

Result<std::optional<CorruptByte>> find_corrupt_byte(PageReader& pages, std::uint64_t epoch,
                                                     const Checkpoint& start,
                                                     std::uint64_t max_bytes, RecordCheck decodes) {
  VARVE_ASSIGN(const auto outcome,
               RepairSearch(pages, epoch, max_bytes, decodes).examine(start, 0));
  return outcome.corrupt;
}

Result<std::optional<Finding>> find_cut_journal(const io::File& file, std::uint64_t file_bytes,
                                                const JournalWalker& stopped,
                                                std::uint64_t max_bytes) {
  const std::uint64_t partial_bytes = file_bytes % k_page_bytes;
  const StopReason stop = stopped.stop_reason();
  if (partial_bytes == 0 ||
      (stop != StopReason::pointer_past_end && stop != StopReason::next_past_end)) {
    return std::nullopt;
  }
  const std::uint64_t whole_pages = std::min(file_bytes / k_page_bytes, k_max_pages);
  PageReader with_partial(file, whole_pages + 1);
  JournalWalker walker(with_partial, stopped.checkpoint(), max_bytes);
  VARVE_ASSIGN(const auto transaction, walker.next());
  VARVE_ASSIGN(const io::FileIdentity now, file.identity());
  if (!transaction || now.size_bytes != file_bytes) {
    return std::nullopt;  // a writer may have completed the page, and appended to it since
  }
  Finding finding = page_finding(
      static_cast<PageNumber>(whole_pages), "journal page",
      {word::partial_page, 0, Number::decimal(k_page_bytes), Number::decimal(partial_bytes)},
      "the file was cut inside its journal, and the partial last page has intact transactions");
  finding.length = partial_bytes;
  return finding;
}

}  // namespace varve::kladde
