// SPDX-License-Identifier: MIT OR Apache-2.0
// Checkpoints of versions 2 to 4 and compressed text, composed from the format's description.
#include <format>
#include <map>

#include "arena/state/checkpoint.hpp"
#include "tests/arena/compaction_support.hpp"
#include "tests/support.hpp"

namespace varve::arena::test {
namespace {

std::string varints(std::initializer_list<std::uint64_t> values) {
  base::Bytes bytes;
  for (const std::uint64_t value : values) {
    base::ByteWriter(bytes).varint(value);
  }
  return std::string(base::as_text(bytes));
}

template <class T>
std::string little_endian(std::initializer_list<T> values) {
  return std::string(base::as_text(std::as_bytes(std::span(values))));
}

std::string bit_string(const std::vector<std::uint32_t>& values, unsigned width) {
  std::string out((values.size() * width + 7) / 8, '\0');
  for (std::size_t bit = 0; bit < values.size() * width; ++bit) {
    const unsigned set = (values[bit / width] >> (bit % width)) & 1U;
    out[bit / 8] = static_cast<char>(static_cast<unsigned char>(out[bit / 8]) | set << (bit % 8));
  }
  return out;
}

// Document n has one chunk of text, "all" n % 5 + 1 times, and "rare" once if n % 150 is 7.
struct CheckpointModel {
  static constexpr std::uint32_t k_documents = 300;
  static constexpr std::string_view k_text = "hello world, once again";
  unsigned version = 1;
  bool positions = false;
  bool compressed = false;

  using Postings = std::map<std::uint32_t, std::uint32_t>;

  // The posting list and the word positions of one term.
  std::pair<std::string, std::string> lists(const Postings& postings) const {
    std::string list = version >= 3 ? varints({5, 9}) : "";
    std::string places;
    std::uint32_t last = 0;
    for (auto next = postings.begin(); next != postings.end();) {
      const std::uint32_t first = next->first;
      if (version == 1) {
        list += varints({(first - std::exchange(last, first)) * 2 + 1, next++->second});
        continue;
      }
      list += varints({first - std::exchange(last, first), 9, 3});
      std::vector<std::uint32_t> gaps;
      std::vector<std::uint32_t> counts;
      std::string bytes;
      for (; next != postings.end() && gaps.size() < 128; ++next) {
        gaps.push_back(next->first - std::exchange(last, next->first));
        counts.push_back(next->second);
        bytes.append(next->second, '\2');
      }
      list += version >= 3 ? varints({last - first, std::ranges::max(counts), 9}) : "";
      list += bit_string(gaps, 9) + bit_string(counts, 3);
      places += positions ? "\3" + bit_string(counts, 3) + bytes : "";
    }
    return {list, places};
  }

  std::vector<std::string> sections() const {
    std::vector<std::string> out(compressed ? 13 : version == 4 ? 12 : 10);
    std::map<std::string, Postings> terms;
    for (std::uint32_t n = 0; n <= k_documents; ++n) {
      out[6] += little_endian({static_cast<std::uint32_t>(out[7].size())});
      out[8] += little_endian({static_cast<std::uint32_t>(out[9].size())});
      if (compressed) {
        out[11] += little_endian({n * 23, static_cast<std::uint32_t>(out[12].size())});
      }
      if (n == k_documents) {
        break;
      }
      terms["all"][n] = n % 5 + 1;
      if (n % 150 == 7) {
        terms["rare"][n] = 1;
      }
      out[5] += little_endian({9U, n, 0U});
      out[7] += std::format("d{:03}", n);
      out[9] += hex("01 31 00 02 7b7d 01 00 00 17");
      out[9] += compressed ? varints({3, n, 0}) : hex("02 17").append(k_text);
      if (compressed) {  // the second form copies its first 11 bytes from the dictionary
        out[10] = "say hello world";
        out[12] += n % 2 == 0 ? std::string(k_text) : hex("07 0b00 c0").append(k_text.substr(11));
      }
    }
    for (const auto& [term, postings] : terms) {
      const auto [list, places] = lists(postings);
      out[0] += varints({0, term.size()}) + term + varints({postings.size(), list.size()});
      out[4] += list;
      if (version == 4) {
        out[0] += varints({places.size(), 0});
        out[11] += places;
      }
    }
    return out;
  }

  std::string file(const std::vector<std::string>& parts) const {
    std::string header = little_endian<std::uint64_t>(
        {base::crc32(base::as_bytes(k_arena_directory)), 4096, compressed ? 1U : 0U,
         positions ? 1U : 0U, 0, 0, 0, k_documents, k_documents, 0, k_documents, 2, 0});
    std::string body;
    for (const std::string& part : parts) {
      header +=
          little_endian<std::uint64_t>({k_checkpoint_header_bytes + body.size(), part.size()});
      body += part;
    }
    header.resize(k_checkpoint_header_bytes - 16);
    const std::string rest = header + body;
    return "HMSCKP" + varints({0, version}) +
           little_endian<std::uint64_t>({base::crc32(base::as_bytes(rest))}) + rest;
  }
};

class CheckpointVersions : public ::testing::Test {
 protected:
  void SetUp() override { store_with(files_, schema_of_version(6), {}); }
  Scanned state(const std::string& file, bool partial = false) {
    put(files_, "/store/vectors_data.bin/documents.ckpt", file);
    return state_of(*open_view(files_, "/store", {}, k_compacted), partial);
  }
  Scanned state(const CheckpointModel& model) { return state(model.file(model.sections())); }
  io::SimulatedFileSystem files_{{.environment = nullptr, .record = false}};
};

TEST_F(CheckpointVersions, AllHaveTheStateOfVersionOne) {
  const std::vector<std::string> expected = state(CheckpointModel{}).lines;
  ASSERT_EQ(expected.size(), 300U);
  EXPECT_TRUE(expected[157].contains(R"("terms":{"all":3,"rare":1})")) << expected[157];
  for (const CheckpointModel model :
       {CheckpointModel{2}, CheckpointModel{3}, CheckpointModel{4}, {3, false, true}}) {
    EXPECT_TRUE(state(model).lines == expected) << model.version << model.compressed;
    EXPECT_EQ(verify_store(files_).words(Severity::warning), "");
  }
}

TEST_F(CheckpointVersions, VersionFourHasWordPositions) {
  const std::string line = state(CheckpointModel{4, true}).lines.at(157);
  EXPECT_TRUE(line.contains(R"("terms":{"$hms_positions":{"version":1,"offsets":[0,3,4],)"
                            R"("data":[2,2,2,2]},"all":3,"rare":1})"))
      << line;
}

TEST_F(CheckpointVersions, TextThatDoesNotDecodeIsUnknownAndNotDamaged) {
  const CheckpointModel model{3, false, true};
  std::vector<std::string> sections = model.sections();
  sections[10] = "short";
  EXPECT_EQ(state(model.file(sections)).error.value().reason, "checkpoint-unsupported");
  EXPECT_EQ(verify_store(files_).report.verdict, Verdict::unknown);
  const Scanned partial = state(model.file(sections), true);
  ASSERT_EQ(partial.lines.size(), 300U);
  EXPECT_TRUE(partial.lines[0].contains("once again") &&
              partial.lines[1].contains("\"text\":null"));
}

TEST_F(CheckpointVersions, CorruptIndexesAndBlocksNeverYieldInvalidMutations) {
  std::uint64_t faults = 0;
  for (const CheckpointModel model : {CheckpointModel{4, true}, CheckpointModel{3, false, true}}) {
    const std::vector<std::string> sections = model.sections();
    for (const std::size_t part : {0U, 4U, 11U}) {
      for (std::size_t at = 0; at < 16; at += varve::test::small_run() ? 5 : 1) {
        std::vector<std::string> corrupt = sections;
        corrupt[part] = flipped(corrupt[part], at, 0x44);
        const std::string file = model.file(corrupt);
        const auto checkpoint = decode_checkpoint(
            {base::as_bytes(file).begin(), base::as_bytes(file).end()}, k_arena_directory, {});
        std::vector<std::string> documents;
        const CheckpointSummary summary =
            read_checkpoint_documents(checkpoint.value(), {}, 1 << 26, [&](const Mutation& one) {
              encode_mutation(one, documents.emplace_back());
            }).value();
        faults += summary.terms_fault || summary.text_fault ? 1 : 0;
        Mutation again;
        EXPECT_TRUE(summary.terms_fault || !decode_mutation(documents.at(7), {}, again));
      }
    }
  }
  EXPECT_GT(faults, 10U);
}

}  // namespace
}  // namespace varve::arena::test
