// SPDX-License-Identifier: MIT OR Apache-2.0
// Which frames behind a hurt place are a segment's own, and which are content of a record or look
// like a frame by chance.
#include "tests/jss/hurt_segment.hpp"

namespace varve::jss::test {
namespace {

class FrameSearchTest : public HurtSegment {
 protected:
  // What may be rows is never cut off.
  void expect_damage_left_alone(const std::string& bytes, const Seqs& rows) {
    put(bytes);
    EXPECT_EQ(verify().report.verdict, Verdict::damaged);
    EXPECT_EQ(seqs(), rows);
    EXPECT_FALSE(recover_store(files, k_store, {}));
    EXPECT_TRUE(get() == bytes);
  }
  // A block of one row that is shorter than a header.
  static std::string tiny_block(std::uint64_t seq) {
    Row row;
    row.seq = seq;
    row.kind = 3;
    row.did = "did:plc:a";
    return block_of({row});
  }
};

TEST_F(FrameSearchTest, WhatIsInsideAHurtFrameIsItsContent) {
  std::string hurt = block({2}, holding_foreign);
  hurt.back() = static_cast<char>(hurt.back() ^ 1);
  const std::string bytes = header + block({1}) + hurt + noise(30) + block({3});
  expect_damage_left_alone(bytes, {1, 3});
  EXPECT_EQ(salvaged(), (Seqs{1, 3}));
}

// What a full disk cut is the first frame; or one of those behind it has a hurt prefix.
TEST_F(FrameSearchTest, RowsBehindACutFrameAreFoundAmongOtherDamage) {
  const std::string cut = block({2}, noise(3000)).substr(0, 200);
  expect_damage_left_alone(header + cut + block({3}) + block({4}), {3, 4});
  std::string fourth = block({4});
  fourth[0] = static_cast<char>(fourth[0] ^ 1);
  expect_damage_left_alone(header + block({1}) + cut + block({3}) + fourth + block({5}),
                           {1, 3, 4, 5});
}

// Rows that a writer appended have higher numbers than those before them.
TEST_F(FrameSearchTest, OlderRowsAtTheEndOfACutRecordAreItsContent) {
  std::string cut = block({6001}, holding_foreign);
  cut.resize(cut.find(foreign) + foreign.size());
  put(header + block({6000}) + cut);
  EXPECT_EQ(verify().report.verdict, Verdict::torn);
  EXPECT_EQ(seqs(), Seqs{6000});
  EXPECT_TRUE(Writer::open(files, k_store));
  expect_damage_left_alone(header + block({1}) + cut, {1, 5000, 5001});
}

// Whoever writes records could otherwise stop a writer for good.
TEST_F(FrameSearchTest, WhatACutRecordHoldsDoesNotForbidToCutIt) {
  // A frame that claims gigabytes: 2000 runs of more than a megabyte each.
  std::string costly("\x28\xb5\x2f\xfd\x04\x58", 6);
  for (int i = 1; i <= 2000; ++i) {
    std::string run = noise(4);
    run[0] = static_cast<char>((run[0] & ~7) | 2 | (i == 2000 ? 1 : 0));
    run[2] = static_cast<char>(run[2] | 0x80);
    costly += run;
  }
  costly = with_prefix(costly + noise(4));
  const std::string segment =
      std::string(k_magic) + noise(k_header_bytes - k_magic.size()) + foreign;
  for (const std::string& content : {costly, segment}) {
    std::string cut = block({2}, content + noise(40'000));
    const std::size_t begin = cut.find(content);
    ASSERT_NE(begin, std::string::npos);
    cut.resize(begin + content.size());
    put(header + block({1}) + cut);
    EXPECT_EQ(verify().report.verdict, Verdict::torn);
    EXPECT_EQ(seqs(), Seqs{1});
    EXPECT_TRUE(Writer::open(files, k_store));
  }
}

TEST_F(FrameSearchTest, ALengthThatNoFrameHasDoesNotSayThatARecordWasCut) {
  std::string cut = block({2}, holding_foreign);
  cut.resize(cut.size() - 10);
  cut[k_length_prefix_bytes - 1] = '\x7f';
  expect_damage_left_alone(header + block({1}) + cut, {1, 5000, 5001});
}

TEST_F(FrameSearchTest, ASegmentThatIsShorterThanAHeaderHidesNoRow) {
  const std::string bytes = header.substr(0, 60) + tiny_block(1);
  ASSERT_LT(bytes.size(), k_header_bytes);
  expect_damage_left_alone(bytes, {1});
  EXPECT_EQ(salvaged(), Seqs{1});
}

TEST_F(FrameSearchTest, WhatLooksLikeAFrameInsideAHeaderIsNone) {
  for (const std::string& odd : {std::string("\x28\xb5\x2f\xfd"), tiny_block(5000)}) {
    put(header.substr(0, 100) + odd + header.substr(100 + odd.size()) + block({1}));
    const Verified verified = verify();
    EXPECT_EQ(verified.report.verdict, Verdict::clean) << verified.text();
    EXPECT_EQ(seqs(), Seqs{1});
    EXPECT_TRUE(Writer::open(files, k_store));
  }
}

// The last block, whose prefix lacks a byte, is no torn write: its frame is whole.
TEST_F(FrameSearchTest, AWholeFrameBehindAShortPrefixIsNotCutOff) {
  const std::string before = header + block({1});
  const std::string last = block({2});
  expect_damage_left_alone(before + last.substr(1), {1, 2});
  expect_damage_left_alone(before + without_checksum(last).substr(1), {1, 2});
  std::string hurt = last.substr(1);
  hurt.back() = static_cast<char>(hurt.back() ^ 1);
  expect_damage_left_alone(before + hurt, {1});
}

// Without a checksum that holds, a version is believed, unless a block of the known one follows.
TEST_F(FrameSearchTest, AnotherVersionWithOtherContentIsUnknown) {
  std::string other = header;
  other[k_version_offset] = 2;
  other[k_checksum_offset] = 1;
  for (const std::string& content : {std::string(), noise(5), noise(500)}) {
    put(other + content);
    EXPECT_EQ(verify().report.verdict, Verdict::unknown) << content.size();
  }
  put(other + block({1}));
  EXPECT_EQ(verify().report.verdict, Verdict::damaged);
  EXPECT_EQ(seqs(), Seqs{1});
}

// Its header is longer; or a record of it holds a segment of the known version.
TEST_F(FrameSearchTest, ALaterVersionWithAKnownBlockSomewhereIsUnknown) {
  const std::string whole = sealed().bytes;
  std::string later = whole.substr(0, k_header_bytes);
  later[k_version_offset] = 2;
  const std::string holding = later + noise(700) + whole + noise(700);
  for (const std::size_t field :
       {k_footer_offset_offset, k_block_index_offset_offset, k_did_bloom_offset_offset,
        k_block_did_bloom_offset_offset, k_collection_index_offset_offset}) {
    ++later[field + 1];  // 256 bytes more
  }
  const std::string longer = later + std::string(256, '\0') + whole.substr(k_header_bytes);
  for (const std::string& bytes : {holding, longer}) {
    put(bytes);
    EXPECT_EQ(verify().report.verdict, Verdict::unknown);
    SalvageRequest request;
    request.target = "/new.jss";
    FindingList findings;
    EXPECT_FALSE(format().salvage(files, k_store, request, findings));
  }
}

}  // namespace
}  // namespace varve::jss::test
