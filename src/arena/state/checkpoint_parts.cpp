// SPDX-License-Identifier: MIT OR Apache-2.0
// A posting list, with V for a varint:
//
//   version 1   per posting: V (slot gap * 2, plus 1 if V count follows)
//   version 2   per block of 128: V gap to its first slot, the bit widths of gaps and of counts,
//               the gaps (the first is 0), the counts
//   version 3   two V before the list; after each block's widths V last slot - first slot,
//               V largest count and one more V
//   version 4   as 3. The positions section has, per block: a bit width, the length of each
//               posting's word positions, the positions
#include "arena/state/checkpoint_parts.hpp"

#include <lz4.h>

#include <algorithm>
#include <array>

#include "base/json_writer.hpp"
#include "base/reasons.hpp"

namespace varve::arena {

namespace {

constexpr std::size_t k_terms_word = 104;  // unstemmed, then stemmed

// Section numbers. The dictionaries are 0 and 2.
constexpr std::size_t k_postings_section = 4;
constexpr std::size_t k_positions_section = 11;
constexpr std::size_t k_text_dictionary_section = 10;
constexpr std::size_t k_text_table_section = 11;
constexpr std::size_t k_text_blocks_section = 12;

constexpr std::size_t k_block_postings = 128;
constexpr std::size_t k_max_text_dictionary_bytes = std::size_t{64} << 10;
constexpr std::size_t k_max_text_block_bytes = std::size_t{16} << 20;

using BlockValues = std::array<std::uint32_t, k_block_postings>;

// Takes `count` numbers of `width` bits, packed from the low bit.
BlockValues take_bit_string(RecordReader& reader, std::size_t count, unsigned width) {
  BlockValues values{};
  reader.check(width <= 32, "a bit width above 32");
  const base::ByteSpan bytes = reader.bytes((count * width + 7) / 8);
  std::uint64_t window = 0;
  unsigned bits = 0;
  for (std::size_t i = 0, at = 0; i < count && reader.good(); ++i) {
    for (; bits < width; bits += 8) {
      window |= std::uint64_t{base::u8(bytes[at++])} << bits;
    }
    values[i] = static_cast<std::uint32_t>(window & ((std::uint64_t{1} << width) - 1));
    window >>= width;
    bits -= width;
  }
  return values;
}

class TermInverter {
 public:
  TermInverter(const Checkpoint& checkpoint, std::size_t slots, bool keep, DecodeBudget& budget)
      : checkpoint_(checkpoint), slots_(slots), terms_(keep ? slots : 0), budget_(budget) {}

  Result<std::vector<SlotTerms>> run() {
    RecordReader postings(checkpoint_.section(k_postings_section));
    RecordReader positions(checkpoint_.section(k_positions_section));
    const bool has_lengths = checkpoint_.version >= 4;
    for (const std::size_t form : {std::size_t{0}, std::size_t{1}}) {
      RecordReader dictionary(checkpoint_.section(2 * form));
      std::string term;
      for (std::uint64_t i = 0; i < checkpoint_.word(k_terms_word + 8 * form); ++i) {
        dictionary.next_term(term, i == 0);
        const std::uint64_t count = dictionary.number();
        const base::ByteSpan list = postings.bytes(dictionary.number());
        const base::ByteSpan places = positions.bytes(has_lengths ? dictionary.number() : 0);
        if (has_lengths) {
          dictionary.number();  // the length of its skip table
        }
        VARVE_TRY(outcome(dictionary, 2 * form));
        VARVE_TRY(outcome(postings, k_postings_section));
        VARVE_TRY(outcome(positions, k_positions_section));
        VARVE_TRY(add_term(term, count, list, places));
      }
      dictionary.check(dictionary.at_end(), "more terms than its header says");
      VARVE_TRY(outcome(dictionary, 2 * form));
    }
    postings.check(postings.at_end(), "postings that belong to no term");
    VARVE_TRY(outcome(postings, k_postings_section));
    return std::move(terms_);
  }

 private:
  Result<void> outcome(const RecordReader& reader, std::size_t section) const {
    return checkpoint_outcome(checkpoint_, reader, checkpoint_.section(section));
  }

  Result<void> add_term(const std::string& term, std::uint64_t count, base::ByteSpan list,
                        base::ByteSpan places) {
    key_.clear();
    base::append_json_text(key_, term);
    VARVE_TRY(budget_.spend(key_.size()));
    slot_.reset();
    RecordReader postings(list);
    RecordReader positions(places);
    if (checkpoint_.version >= 3) {
      postings.number();  // bounds for ranking
      postings.number();
    }
    while (count > 0 && postings.good() && positions.good()) {
      const std::uint64_t taken =
          std::min<std::uint64_t>(count, checkpoint_.version == 1 ? 1 : k_block_postings);
      VARVE_TRY(checkpoint_.version == 1 ? add_posting(postings)
                                         : add_block(postings, positions, taken));
      count -= taken;
    }
    positions.check(positions.at_end() || !postings.good(), "word positions without a posting");
    VARVE_TRY(checkpoint_outcome(checkpoint_, positions, places));
    postings.check(postings.at_end(), "a posting list longer than its count");
    return checkpoint_outcome(checkpoint_, postings, list);
  }

  Result<void> add_posting(RecordReader& postings) {
    const std::uint64_t code = postings.number();
    return advance(postings, code / 2) ? record(code % 2 == 0 ? 1 : postings.number(), {})
                                       : Result<void>();
  }

  Result<void> add_block(RecordReader& postings, RecordReader& positions, std::size_t count) {
    const bool has_bounds = checkpoint_.version >= 3;
    const std::uint64_t first_gap = postings.number();
    const unsigned gap_width = postings.byte();
    const unsigned count_width = postings.byte();
    std::array<std::uint64_t, 3> bounds{};
    for (std::uint64_t& bound : bounds) {
      bound = has_bounds ? postings.number() : 0;
    }
    const BlockValues gaps = take_bit_string(postings, count, gap_width);
    const BlockValues counts = take_bit_string(postings, count, count_width);
    const bool positional = checkpoint_.has_positions();
    const BlockValues lengths =
        positional ? take_bit_string(positions, count, positions.byte()) : BlockValues{};
    std::uint64_t span = 0;
    for (std::size_t i = 0; i < count && advance(postings, i == 0 ? first_gap : gaps[i]); ++i) {
      span += gaps[i];
      positions.check(!positional || lengths[i] > 0, "a posting without word positions");
      VARVE_TRY(record(counts[i], positions.bytes(lengths[i])));
    }
    postings.check(gaps[0] == 0 && (!has_bounds ||
                                    (bounds[0] == span && bounds[1] == std::ranges::max(counts))),
                   "a block of postings that disagrees with its header");
    return {};
  }

  bool advance(RecordReader& postings, std::uint64_t gap) {
    const std::size_t from = slot_.value_or(0);
    const bool ascends = (!slot_ || gap > 0) && gap < slots_ - from;
    if (postings.check(ascends, "postings that do not ascend within the slots")) {
      slot_ = from + gap;
    }
    return postings.good();
  }

  Result<void> record(std::uint64_t count, base::ByteSpan positions) {
    if (terms_.empty()) {
      return {};
    }
    VARVE_TRY(budget_.spend(key_.size() + 4 * positions.size()));  // as JSON
    SlotTerms& terms = terms_[slot_.value_or(0)];
    terms.members.append(terms.members.empty() ? "" : ",").append(key_).append(":");
    base::append_integer(terms.members, count);
    if (!positions.empty()) {
      terms.positions += base::as_text(positions);
      terms.offsets += ',';
      base::append_integer(terms.offsets, terms.positions.size());
    }
    return {};
  }

  const Checkpoint& checkpoint_;
  std::size_t slots_;
  std::vector<SlotTerms> terms_;
  DecodeBudget& budget_;
  std::string key_;                  // the current term, as a JSON string
  std::optional<std::size_t> slot_;  // of its last posting
};

}  // namespace

std::unexpected<Error> bad_checkpoint(std::uint64_t offset, const std::string& what,
                                      Number expected, Number actual) {
  auto error = fail(ErrorCode::damaged, "bad-checkpoint", "the document checkpoint has " + what);
  error.error().offset = offset;
  error.error().expected = expected;
  error.error().actual = actual;
  return error;
}

std::unexpected<Error> newer_checkpoint(std::uint64_t offset, const std::string& what) {
  auto error = bad_checkpoint(offset, what);
  error.error().code = ErrorCode::unsupported;
  error.error().reason = reasons::k_newer_data;
  return error;
}

Result<void> checkpoint_outcome(const Checkpoint& checkpoint, const RecordReader& reader,
                                base::ByteSpan input) {
  if (reader.good()) {
    return {};
  }
  const std::uint64_t offset = checkpoint.offset_of(input) + reader.fault_offset();
  return reader.is_newer() ? newer_checkpoint(offset, reader.fault_text())
                           : bad_checkpoint(offset, reader.fault_text());
}

Result<void> DecodeBudget::spend(std::uint64_t bytes) {
  if (bytes > bytes_left) {
    return fail(ErrorCode::limit, "limit",
                "the decoded checkpoint exceeds the memory limit; raise --max-memory");
  }
  bytes_left -= bytes;
  return {};
}

Result<std::vector<SlotTerms>> read_checkpoint_terms(const Checkpoint& checkpoint,
                                                     std::size_t slots, bool keep,
                                                     DecodeBudget& budget) {
  VARVE_TRY(budget.spend(keep ? slots * sizeof(SlotTerms) : 0));
  return TermInverter(checkpoint, slots, keep, budget).run();
}

// The table has two u32 per block and for the end: the offsets in the text and in the blocks.
Result<void> CheckpointText::load(std::uint64_t block, DecodeBudget& budget) {
  const base::ByteSpan dictionary = checkpoint_.section(k_text_dictionary_section);
  const base::ByteSpan table = checkpoint_.section(k_text_table_section);
  const base::ByteSpan blocks = checkpoint_.section(k_text_blocks_section);
  if (!checkpoint_.has_text_blocks() || table.size() < 16 || block > table.size() / 8 - 2 ||
      block < block_.value_or(0) || dictionary.size() > k_max_text_dictionary_bytes) {
    return bad_checkpoint(checkpoint_.offset_of(table), "text in a block that its table lacks");
  }
  const base::ByteSpan row = table.subspan(block * 8, 16);
  const std::size_t length = base::u32le(&row[8]) - base::u32le(&row[0]);
  const std::size_t begin = base::u32le(&row[4]);
  const std::size_t end = base::u32le(&row[12]);
  if (length > k_max_text_block_bytes || begin > end || end > blocks.size() ||
      end - begin > length) {
    return bad_checkpoint(checkpoint_.offset_of(row), "a text block with an invalid range");
  }
  VARVE_TRY(budget.spend(length));
  const base::ByteSpan stored = blocks.subspan(begin, end - begin);
  text_ = base::as_text(stored);
  text_.resize(length);
  if (stored.size() < length &&
      LZ4_decompress_safe_usingDict(
          base::as_text(stored).data(), text_.data(), static_cast<int>(stored.size()),
          static_cast<int>(length), base::as_text(dictionary).data(),
          static_cast<int>(dictionary.size())) != static_cast<int>(length)) {
    return bad_checkpoint(checkpoint_.offset_of(stored), "a text block that is not valid LZ4");
  }
  block_ = block;
  return {};
}

Result<std::string_view> CheckpointText::read(std::uint64_t block, std::uint64_t offset,
                                              std::uint64_t length, DecodeBudget& budget) {
  if (block_ != block) {
    VARVE_TRY(load(block, budget));
    consumed_ = 0;
  }
  const bool inside =
      offset >= consumed_ && offset <= text_.size() && length <= text_.size() - offset;
  const std::string_view text = inside ? std::string_view(text_).substr(offset, length) : "";
  if (!inside || !base::is_utf8(text)) {
    return bad_checkpoint(
        checkpoint_.offset_of(checkpoint_.section(k_text_table_section)) + block * 8,
        "chunk text that is outside its block, out of order or not UTF-8");
  }
  consumed_ = offset + length;
  return text;
}

}  // namespace varve::arena
