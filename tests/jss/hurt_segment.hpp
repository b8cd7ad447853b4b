// SPDX-License-Identifier: MIT OR Apache-2.0
// Segments put together from single blocks, and what is read, kept and built upon of them.
#pragma once

#include <random>

#include "crash_support.hpp"
#include "frames.hpp"
#include "jss/codec/encode.hpp"
#include "sealed_file.hpp"

namespace varve::jss::test {

using Seqs = std::vector<std::uint64_t>;

class HurtSegment : public ::testing::Test {
 protected:
  static constexpr const char* k_store = "/a.jss";

  // A block of one row for each number. The payloads do not compress.
  static std::string block(const Seqs& seqs, const std::string& payload = "") {
    std::vector<Row> rows;
    for (const std::uint64_t seq : seqs) {
      rows.push_back(crash_row(seq));
      rows.back().kind = 1;
      rows.back().payload = payload.empty() ? bytes_value(noise(60)) : bytes_value(payload);
    }
    return block_of(rows);
  }
  static std::string noise(std::size_t count) {
    static std::mt19937_64 random(1);
    std::string out(count, '\0');
    for (char& c : out) {
      c = static_cast<char>(random());
    }
    return out;
  }
  // A DAG-CBOR byte string.
  static std::string bytes_value(const std::string& content) {
    return std::string{'\x59', static_cast<char>(content.size() >> 8),
                       static_cast<char>(content.size())} +
           content;
  }

  void put(const std::string& bytes) { ASSERT_TRUE(files.put(k_store, base::as_bytes(bytes))); }
  std::string get(const std::string& path = k_store) {
    return std::string(base::as_text(files.get(path).value()));
  }
  Seqs seqs(const std::string& path = k_store) {
    Seqs out;
    const auto view = format().open(files, path, {});
    EXPECT_TRUE(view);
    for (const std::string& line : scan_lines(**view).lines) {
      out.push_back(std::stoull(line.substr(7)));
    }
    return out;
  }
  Verified verify() { return verify_view(**format().open(files, k_store, {})); }
  // What salvage takes over.
  Seqs salvaged() {
    SalvageRequest request;
    request.target = "/new.jss";
    FindingList findings;
    const auto report = format().salvage(files, k_store, request, findings);
    EXPECT_TRUE(report);
    Seqs out = seqs("/new.jss");
    EXPECT_TRUE(files.erase("/new.jss"));
    (void)files.erase("/new.jss.lost+found");
    return out;
  }
  // Damage that costs none of the rows 1 to 5, and on which nothing is built.
  void expect_all_rows_and_no_writer(const std::string& hurt) {
    put(hurt);
    EXPECT_EQ(verify().report.verdict, Verdict::damaged);
    EXPECT_EQ(seqs(), (Seqs{1, 2, 3, 4, 5}));
    EXPECT_EQ(salvaged(), (Seqs{1, 2, 3, 4, 5}));
    EXPECT_FALSE(Writer::open(files, k_store));
    EXPECT_FALSE(recover_store(files, k_store, {}));
    EXPECT_TRUE(get() == hurt);
  }
  // Rows 1 to 5, each in a block of its own, sealed.
  SealedFile sealed() {
    EXPECT_TRUE(Writer::create(files, k_store));
    auto writer = Writer::open(files, k_store, {.threads = 1, .block_rows = 1});
    EXPECT_TRUE(writer && append_until(**writer, 5) && (*writer)->seal());
    return SealedFile(get());
  }

  io::SimulatedFileSystem files{{nullptr, false}};
  std::string header = std::string(k_magic) + std::string(k_header_bytes - k_magic.size(), '\0');
  // Rows of another archive, as they stand in its file.
  std::string foreign = block({5000}) + block({5001});
  // So much noise that the compressor leaves the content as it is.
  std::string holding_foreign = foreign + noise(30'000);
};

}  // namespace varve::jss::test
