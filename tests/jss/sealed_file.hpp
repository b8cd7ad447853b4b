// SPDX-License-Identifier: MIT OR Apache-2.0
// A sealed or active segment taken apart in memory, for tests of what writes them.
#pragma once

#include <gtest/gtest.h>
#include <zstd.h>

#include <algorithm>
#include <string>
#include <vector>

#include "fixture_rows.hpp"
#include "jss/codec/block.hpp"
#include "jss/codec/block_builder.hpp"
#include "jss/codec/encode.hpp"
#include "jss/codec/footer.hpp"
#include "jss/codec/layout.hpp"
#include "tests/sim/simulated.hpp"

namespace varve::jss::test {

struct SealedFile {
  std::string bytes;
  Header header;
  std::vector<IndexEntry> index;

  explicit SealedFile(std::string content) : bytes(std::move(content)) {
    header = load_header(data());
    for (std::uint32_t i = 0; header.checksum != 0 && i < header.block_count; ++i) {
      index.push_back(
          load_index_entry(data() + header.block_index_offset + i * k_index_entry_bytes));
    }
  }
  const std::byte* data() const { return reinterpret_cast<const std::byte*>(bytes.data()); }
  base::ByteSpan span() const { return base::as_bytes(bytes); }
  base::ByteSpan part(std::uint64_t from, std::uint64_t to) const {
    return span().subspan(from, to - from);
  }
  base::ByteSpan frame(std::size_t i) const {
    return span().subspan(index[i].offset + k_length_prefix_bytes, index[i].compressed_size);
  }
  base::ByteSpan index_section() const {
    return part(header.block_index_offset, header.did_bloom_offset);
  }
  base::ByteSpan did_bloom() const {
    return part(header.did_bloom_offset, header.block_did_bloom_offset);
  }
  base::ByteSpan block_blooms() const {
    return part(header.block_did_bloom_offset, header.collection_index_offset);
  }
  base::ByteSpan collection_head() const {
    return span().subspan(header.collection_index_offset, k_collection_header_bytes);
  }
  // The decompressed body of the collection index.
  std::string collection_body() const {
    const base::ByteSpan rest =
        span().subspan(header.collection_index_offset + k_collection_header_bytes);
    base::Buffer out;
    if (!rest.empty()) {
      EXPECT_EQ(FrameDecoder().decompress(rest, k_max_body_bytes, out), std::nullopt);
    }
    return std::string(base::as_text(out.span()));
  }
  // The bytes of a fixture, had the installed libzstd compressed its collection index.
  std::string with_local_compressor() const {
    constexpr unsigned k_zstd_of_fixtures = 10504;
    const std::string body = collection_body();
    if (ZSTD_versionNumber() == k_zstd_of_fixtures || body.empty()) {
      return bytes;
    }
    const auto kept = part(0, header.collection_index_offset + k_collection_header_bytes);
    base::Bytes out(kept.begin(), kept.end());
    base::ZstdEncoder().encode(base::as_bytes(body), out);
    Header changed = header;
    changed.checksum =
        metadata_checksum(encode_header(header), std::span(out).subspan(header.footer_offset));
    std::ranges::copy(encode_header(changed), out.begin());
    return std::string(base::as_text(out));
  }
  std::vector<Row> rows() const {
    std::vector<Row> out;
    Block block;
    for (std::size_t i = 0; i < index.size(); ++i) {
      EXPECT_EQ(FrameDecoder().decode(frame(i), k_max_body_bytes, block), std::nullopt);
      for (std::size_t row = 0; row < block.columns.rows; ++row) {
        out.push_back(Row::of(event_at(block.columns, row)));
      }
    }
    return out;
  }
};

/// What a simulated file holds.
inline std::string get(io::SimulatedFileSystem& files, const std::string& path) {
  const auto bytes = files.get(path);
  EXPECT_TRUE(bytes) << path;
  return bytes ? std::string(base::as_text(*bytes)) : std::string();
}

}  // namespace varve::jss::test
