// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/codec/encode.hpp"

#include "base/checksum.hpp"
#include "jss/codec/block_builder.hpp"
#include "tests/jss/fixture_rows.hpp"
#include "tests/jss/sealed_file.hpp"

namespace varve::jss {
namespace {

using test::SealedFile;

// Vectors, section 5: the row of one_event.jss and its body.
constexpr std::string_view k_one_event_body =
    "0100000001000000000000000070a209a155060000000000000000000112"
    "20000d0d4f000000"
    "6170702e62736b792e666565642e706f7374"
    "6469643a706c633a616161616161616161616161616161616161616161616161"
    "336d70746279706c6a35643261"
    "336d70746279706c757564"
    "3232"
    "a46474657874617865247479706572"
    "6170702e62736b792e666565642e706f7374"
    "656c616e67738162656e"
    "6963726561746564417478"
    "18323032362d30372d30345431323a30303a30302e3030305a";
constexpr std::string_view k_one_event_header =
    "6a73733078c2a99728e5655c0100010000000100000001000000"
    "010000000000000001000000000000000070a209a15506000070a209a1550600"
    "9c01000000000000d00100000000000029020000000000008a020000000000009c01000000000000";
constexpr std::string_view k_one_event_footer =
    "00010000000000009400000"
    "0c10000000100000001000000000000000100000000000000"
    "0070a209a15506000070a209a1550600"
    "010f00000001000000000000000100000000000000"
    "00220000400001400000080000000080000000004008000000000000000008000008000000001000000000000000"
    "000004010000000000000000000400000000"
    "8e999935"
    "0100000059000000"
    "010f00000001000000000000000100000000000000"
    "00220000400001400000080000000080000000004008000000000000000008000008000000001000000000000000"
    "000004010000000000000000000400000000"
    "8e999935"
    "01000000010000000100000018000000"
    "28b52ffd2418c10000"
    "12010000006170702e62736b792e666565642e706f737401"
    "d1b73fae";

test::Row one_event() {
  test::Row row;
  row.seq = 1;
  row.witnessed_at = 1783000000000000;
  row.kind = 1;
  row.did = "did:plc:aaaaaaaaaaaaaaaaaaaaaaaa";
  row.collection = "app.bsky.feed.post";
  row.rkey = "3mptbyplj5d2a";
  row.rev = "3mptbypluud22";
  base::Bytes payload;
  EXPECT_EQ(encode_dag_cbor("{\"$type\":\"app.bsky.feed.post\",\"createdAt\":"
                            "\"2026-07-04T12:00:00.000Z\",\"langs\":[\"en\"],\"text\":\"x\"}",
                            payload),
            nullptr);
  row.payload = base::as_text(payload);
  return row;
}

TEST(Encode, OneEventOfTheVectors) {
  BlockBuilder builder;
  const test::Row row = one_event();
  ASSERT_EQ(builder.append(row.event()), std::nullopt);
  base::Bytes body;
  builder.encode(body);
  EXPECT_EQ(base::to_hex(body), k_one_event_body);
  EXPECT_EQ(builder.body_bytes(), body.size());

  BlockSummary block;
  block.summarize(builder.columns());
  IndexEntry entry = block.entry();
  entry.offset = 256;
  entry.compressed_size = 148;
  entry.uncompressed_size = static_cast<std::uint32_t>(body.size());
  SegmentSummary summary;
  summary.add(block, entry);
  base::ZstdEncoder encoder;
  const auto parts = encode_footer(summary, 412, envelope_of(summary), encoder);
  ASSERT_TRUE(parts);
  EXPECT_EQ(base::to_hex(parts->footer), k_one_event_footer);
  EXPECT_EQ(base::to_hex(base::ByteSpan(parts->header_bytes).first(98)), k_one_event_header);
  EXPECT_EQ(parts->header.checksum, 0x5c65e52897a9c278U);
  for (std::size_t i = 98; i < k_header_bytes; ++i) {
    EXPECT_EQ(parts->header_bytes[i], std::byte{0});
  }
}

TEST(Encode, FramesOfSmallBodies) {
  base::ZstdEncoder encoder;
  base::Bytes frame;
  append_frame(frame, {}, encoder);
  EXPECT_EQ(base::to_hex(frame), "28b52ffd2000010000");
  frame.clear();
  append_frame(frame, base::Bytes(4), encoder);
  base::Buffer body;
  EXPECT_EQ(FrameDecoder().decompress(frame, k_max_body_bytes, body), std::nullopt);
  EXPECT_EQ(base::to_hex(body.span()), "00000000");
  EXPECT_EQ(active_header(), encode_header(Header{}));
}

// Builds a segment's summary from its decoded blocks, with the index entries as stored.
SegmentSummary summary_of(const SealedFile& file) {
  SegmentSummary summary;
  Block block;
  BlockSummary block_summary;
  for (std::size_t i = 0; i < file.index.size(); ++i) {
    EXPECT_EQ(FrameDecoder().decode(file.frame(i), k_max_body_bytes, block), std::nullopt);
    block_summary.summarize(block.columns);
    IndexEntry entry = block_summary.entry();
    entry.offset = file.index[i].offset;
    entry.compressed_size = file.index[i].compressed_size;
    entry.uncompressed_size = file.index[i].uncompressed_size;
    if (entry.event_count != file.index[i].event_count || entry.event_count == 0) {
      entry = file.index[i];
    }
    // After a rewrite the old bounds stand.
    entry.min_seq = file.index[i].min_seq;
    entry.max_seq = file.index[i].max_seq;
    entry.min_witnessed_at = file.index[i].min_witnessed_at;
    entry.max_witnessed_at = file.index[i].max_witnessed_at;
    summary.add(block_summary, entry);
  }
  return summary;
}

class SealedFixture : public testing::TestWithParam<const char*> {};

TEST_P(SealedFixture, FooterIsMadeAgainFromTheRows) {
  if (test::made_by_the_reference(GetParam())) {
    VARVE_REQUIRE_SHARED();
  }
  const SealedFile file(varve::test::read_file(test::fixture(GetParam())));
  const SegmentSummary summary = summary_of(file);
  const Envelope envelope{file.header.min_seq, file.header.max_seq, file.header.min_witnessed_at,
                          file.header.max_witnessed_at};
  base::ZstdEncoder encoder;
  const auto parts = encode_footer(summary, file.header.footer_offset, envelope, encoder);
  ASSERT_TRUE(parts);
  const Header& header = parts->header;
  std::string again = file.bytes.substr(0, file.header.footer_offset);
  again += base::as_text(parts->footer);
  std::copy_n(reinterpret_cast<const char*>(parts->header_bytes.data()), k_header_bytes,
              again.begin());
  const SealedFile made(again);
  EXPECT_EQ(base::to_hex(made.index_section()), base::to_hex(file.index_section()));
  EXPECT_EQ(base::to_hex(made.did_bloom()), base::to_hex(file.did_bloom()));
  EXPECT_EQ(base::to_hex(made.block_blooms()), base::to_hex(file.block_blooms()));
  EXPECT_EQ(base::to_hex(made.collection_head()), base::to_hex(file.collection_head()));
  EXPECT_EQ(made.collection_body(), file.collection_body());
  EXPECT_EQ(header.block_count, file.header.block_count);
  EXPECT_EQ(header.event_count, file.header.event_count);
  EXPECT_EQ(header.unique_did_count, file.header.unique_did_count);
  EXPECT_EQ(header.collection_index_offset, file.header.collection_index_offset);
  // The frame of the collection index is the one part that depends on the compressor. An empty
  // body has the same frame everywhere.
  const bool same_frame =
      !test::made_by_the_reference(GetParam()) || file.collection_body().empty();
  if (std::string_view(GetParam()) == "zero_blocks_no_frame.jss") {
    return;  // accepted, but no writer makes it
  }
  const SealedFile expected(same_frame ? file.with_local_compressor() : file.bytes);
  EXPECT_EQ(again == expected.bytes, same_frame);
  if (same_frame) {
    EXPECT_EQ(header.checksum, expected.header.checksum);
  }
}

TEST_P(SealedFixture, BodiesAreMadeAgainFromTheRows) {
  if (test::made_by_the_reference(GetParam())) {
    VARVE_REQUIRE_SHARED();
  }
  const SealedFile file(varve::test::read_file(test::fixture(GetParam())));
  std::string name = GetParam();
  name.resize(name.size() - 4);
  const std::vector<test::Row> rows = test::fixture_rows(name);
  EXPECT_EQ(file.rows(), rows);
  std::size_t next = 0;
  std::size_t equal_frames = 0;
  base::ZstdEncoder encoder;
  for (std::size_t i = 0; i < file.index.size(); ++i) {
    BlockBuilder builder;
    for (; next < rows.size() && rows[next].block == i; ++next) {
      ASSERT_EQ(builder.append(rows[next].event()), std::nullopt);
    }
    base::Bytes body;
    builder.encode(body);
    base::Buffer stored;
    ASSERT_EQ(FrameDecoder().decompress(file.frame(i), k_max_body_bytes, stored), std::nullopt);
    EXPECT_EQ(base::to_hex(body), base::to_hex(stored.span()));
    base::Bytes frame;
    append_frame(frame, body, encoder);
    equal_frames += base::as_text(frame) == base::as_text(file.frame(i)) ? 1U : 0U;
  }
  // all_kinds_sealed_by_upstream.jss was sealed by the reference; its frames were there before.
  const bool same_frames =
      !test::made_by_the_reference(GetParam()) || name.starts_with("all_kinds");
  EXPECT_EQ(equal_frames, same_frames ? file.index.size() : 0);
}

INSTANTIATE_TEST_SUITE_P(All, SealedFixture,
                         testing::Values("all_kinds.jss", "all_kinds_sealed_by_upstream.jss",
                                         "golden_corpus_segment.jss", "golden_seal.jss",
                                         "one_event.jss", "sparse_strings.jss", "zero_blocks.jss",
                                         "zero_blocks_no_frame.jss", "compacted_empty_blocks.jss",
                                         "compacted_all_empty.jss",
                                         "compacted_all_empty_by_upstream.jss",
                                         "before_rewrite.jss", "after_rewrite_by_upstream.jss",
                                         "after_rewrite_emptied_by_upstream.jss"),
                         [](const auto& param) {
                           std::string name = param.param;
                           std::ranges::replace(name, '.', '_');
                           return name;
                         });

TEST(BlockBuilder, RefusesWhatTheFormatCannotHold) {
  BlockBuilder builder;
  const auto word = [&](const test::Row& row) -> std::string {
    const auto fault = builder.append(row.event());
    return fault ? fault->word : "";
  };
  test::Row row = one_event();
  row.kind = 0;
  EXPECT_EQ(word(row), k_invalid_kind);
  row.kind = 8;
  EXPECT_EQ(word(row), k_invalid_kind);
  row.kind = 1;
  for (std::string* field : {&row.collection, &row.rkey, &row.rev}) {
    const std::string before = *field;
    field->assign(256, 'x');
    EXPECT_EQ(word(row), k_field_too_long);
    field->assign(255, 'x');
    EXPECT_EQ(word(row), "");
    *field = before;
  }
  row.did.assign(65'536, 'x');
  EXPECT_EQ(word(row), k_field_too_long);
  row.did.assign(65'535, 'x');
  EXPECT_EQ(word(row), "");
  EXPECT_EQ(builder.rows(), 4U);

  base::Bytes body;
  builder.encode(body);
  Block block;
  block.body.reserve(body.size());
  std::copy(body.begin(), body.end(), block.body.data());
  block.body.set_size(body.size());
  ASSERT_EQ(block.decode(), std::nullopt);
  EXPECT_EQ(test::Row::of(event_at(block.columns, 3)), row);
  EXPECT_EQ(test::Row::of(event_at(builder.columns(), 3)), row);

  builder.clear();
  test::Row small;
  small.kind = 3;
  for (std::uint32_t i = 0; i < k_max_block_rows; ++i) {
    ASSERT_EQ(word(small), "");
  }
  EXPECT_EQ(word(small), k_block_full);
}

}  // namespace
}  // namespace varve::jss
