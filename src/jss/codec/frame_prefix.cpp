// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/codec/frame_prefix.hpp"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/checksum.hpp"

namespace varve::jss {

namespace {

// An encoder's shorter zstd blocks need one or two more trials. Only a crafted frame needs many.
constexpr unsigned k_max_prefix_trials = 8;

// The offsets at which the zstd blocks begin, followed by the end of the last one that is complete.
std::vector<std::size_t> zstd_block_bounds(base::ByteSpan frame) {
  constexpr std::size_t k_block_header_bytes = 3;
  constexpr std::uint32_t k_run_type = 1;  // it stores one byte, whatever its size is
  const auto header = base::zstd_frame_header(frame);
  std::vector<std::size_t> bounds{header ? header->header_bytes : frame.size()};
  for (bool is_last = false; !is_last && bounds.back() + k_block_header_bytes <= frame.size();) {
    const std::byte* const at = &frame[bounds.back()];
    const std::uint32_t word = base::u16le(at) | std::uint32_t{base::u8(at[2])} << 16;
    const std::size_t end =
        bounds.back() + k_block_header_bytes + ((word >> 1 & 3) == k_run_type ? 1 : word >> 3);
    if (end > frame.size()) {
      break;
    }
    bounds.push_back(end);
    is_last = (word & 1) != 0;
  }
  return bounds;
}

// Turns the prefix into a frame without a size or a checksum, in place, and decompresses that.
bool decompress_prefix(std::span<std::byte> prefix, std::uint64_t cap_bytes, FrameDecoder& decoder,
                       base::Buffer& out) {
  constexpr std::size_t k_shortest_header_bytes = 6;
  constexpr auto k_largest_window = static_cast<std::uint16_t>((k_max_window_log - 10) << 11);
  const std::vector<std::size_t> bounds = zstd_block_bounds(prefix);
  if (bounds.size() < 2 || bounds.back() != prefix.size()) {
    return false;
  }
  prefix[bounds[bounds.size() - 2]] |= std::byte{1};  // it is now the last block
  const auto frame = prefix.subspan(bounds.front() - k_shortest_header_bytes);
  base::store_le(frame.data(), k_zstd_magic);
  base::store_le(&frame[k_zstd_magic_bytes], k_largest_window);
  return !decoder.decompress(frame, cap_bytes, out);
}

std::size_t full_zstd_blocks(std::uint64_t bytes) {
  return static_cast<std::size_t>((bytes + k_zstd_max_block_bytes - 1) / k_zstd_max_block_bytes);
}

// How many zstd blocks yield so many bytes; nullopt if that was not found before the last one.
std::optional<std::size_t> count_by_trials(base::ByteSpan frame,
                                           const std::vector<std::size_t>& bounds,
                                           std::uint64_t bytes) {
  FrameDecoder decoder;
  base::Buffer body;
  std::size_t count = 0;
  for (unsigned trial = 0; trial < k_max_prefix_trials; ++trial) {
    count += full_zstd_blocks(bytes - body.size());
    if (count + 1 >= bounds.size()) {
      break;
    }
    const base::ByteSpan start = frame.first(bounds[count]);
    base::Bytes prefix(start.begin(), start.end());
    if (!decompress_prefix(prefix, k_max_body_bytes, decoder, body)) {
      break;
    }
    if (body.size() >= bytes) {
      return count;
    }
  }
  return std::nullopt;
}

}  // namespace

FramePrefixes find_prefixes(base::ByteSpan frame, const BlockColumns& block,
                            const std::vector<bool>& dropped) {
  std::array<std::uint64_t, FramePrefixes().size()> part_bytes{k_body_count_bytes};
  std::uint64_t body_bytes = 0;
  for (std::size_t row = 0; row < block.rows; ++row) {
    if (dropped.empty() || !dropped[row]) {
      part_bytes[0] += k_row_fixed_bytes + block.collection.at(row).size();
      part_bytes[1] += block.did.at(row).size();
      part_bytes[2] += block.rkey.at(row).size() + block.rev.at(row).size();
      body_bytes += block.payload.at(row).size();
    }
  }
  body_bytes += part_bytes[0] + part_bytes[1] + part_bytes[2];
  const std::vector<std::size_t> bounds = zstd_block_bounds(frame);
  // Trials would add half to the cost of decompression. If this guess is wrong, a reader finds the
  // prefix too short and reads the whole frame.
  const bool are_full = bounds.size() - 1 == full_zstd_blocks(body_bytes);
  FramePrefixes prefixes;
  std::uint64_t end = 0;
  for (std::size_t part = 0; part < prefixes.size(); ++part) {
    end += part_bytes[part];
    const auto count = are_full ? full_zstd_blocks(end) : count_by_trials(frame, bounds, end);
    if (count && *count + 1 < bounds.size()) {
      prefixes[part] = {static_cast<std::uint32_t>(bounds[*count]),
                        base::crc32c(frame.first(bounds[*count]))};
    }
  }
  return prefixes;
}

bool decode_prefix(std::span<std::byte> prefix, LastColumn last, std::uint64_t cap_bytes,
                   FrameDecoder& decoder, Block& block) {
  base::Buffer& body = block.body;
  if (!decompress_prefix(prefix, cap_bytes, decoder, body) || body.size() < k_body_count_bytes) {
    return false;
  }
  const std::uint64_t rows = base::u32le(body.data());
  std::uint64_t end = k_body_count_bytes + rows * k_row_fixed_bytes;
  if (end > body.size()) {
    return false;
  }
  // The lengths have the order of the strings. With zeros for those that were left out, the start
  // of the body is a valid body.
  const auto lengths = [&](std::uint64_t column) {
    return body.data() + k_body_count_bytes + rows * column;
  };
  constexpr std::array k_first_omitted{k_did_len_column, k_rkey_len_column, k_payload_len_column};
  std::fill(lengths(k_first_omitted[std::to_underlying(last)]), lengths(k_row_fixed_bytes),
            std::byte{0});
  for (std::uint64_t row = 0; row < rows; ++row) {
    end += std::uint64_t{base::u8(lengths(k_collection_len_column)[row])} +
           base::u16le(lengths(k_did_len_column) + row * sizeof(std::uint16_t)) +
           base::u8(lengths(k_rkey_len_column)[row]) + base::u8(lengths(k_rev_len_column)[row]);
  }
  if (end > body.size()) {
    return false;
  }
  body.set_size(static_cast<std::size_t>(end));
  return !block.decode();
}

}  // namespace varve::jss
