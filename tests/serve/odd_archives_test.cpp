// SPDX-License-Identifier: MIT OR Apache-2.0
// Damaged and odd archives give the same rows and verdict as a directory, from a server and from a
// bucket. A stream gives those rows, or ends with an error.

#include <algorithm>
#include <format>

#include "explorer/services/context.hpp"
#include "http/answers.hpp"
#include "jss/codec/names.hpp"
#include "jss/read/gap_notes.hpp"
#include "tests/jss/frames.hpp"
#include "tests/remote/remote_support.hpp"
#include "tests/serve/stream_support.hpp"

namespace varve::serve::test {
namespace {

// Segments 0 to 3 are sealed, and each has three blocks of ten rows.
struct OddArchive : TestArchive {
  OddArchive() {
    for (int i = 0; i < 4; ++i) {
      append_to(*writer, 30, 1);
      EXPECT_TRUE(writer->seal());
    }
    writer.reset();
  }
  std::filesystem::path file(unsigned n) const { return path / *jss::segment_name(n); }
  std::string get(unsigned n) const { return varve::test::read_file(file(n)); }
  void put(unsigned n, const std::string& bytes) const { varve::test::write_file(file(n), bytes); }
  void remove(unsigned n) const { std::filesystem::remove(file(n)); }
  void move(unsigned from, unsigned to) const { std::filesystem::rename(file(from), file(to)); }
  void flip(unsigned n, std::size_t offset) const {
    std::string bytes = get(n);
    bytes.at(offset) ^= 0x40;
    put(n, bytes);
  }
  // Block 3 is the footer.
  std::size_t offset_of(unsigned n, int block) const {
    std::size_t offset = jss::k_first_frame_offset;
    for (; block > 0; --block) {
      offset += jss::test::frame_at(get(n), offset).size();
    }
    return offset;
  }
  const OddArchive& unseal(unsigned n, int blocks = 3, std::size_t more_bytes = 0) const {
    const std::string kept = get(n).substr(0, offset_of(n, blocks) + more_bytes);
    put(n, active_header + kept.substr(active_header.size()));
    return *this;
  }
  void seal() {
    open();
    EXPECT_TRUE(writer->seal());
    writer.reset();
  }

  std::string active_header = get(0);
};

// The differences that the protocol of a server forces.
enum class Served : std::uint8_t {
  same,
  // It lists only sealed segments, so clients read the archive as if the others were absent.
  sealed_only,
  // A listing cannot describe a segment without a valid header, so the server refuses to list.
  unlisted,
  // A plan needs valid footers and ascending segments, so the server refuses filtered reads.
  unplanned,
};

struct OddCase {
  const char* name;
  std::size_t rows;
  int exit_code;
  Served served;
  void (*change)(OddArchive&);
};

void PrintTo(const OddCase& one, std::ostream* out) { *out << one.name; }

void record_missing_segment(OddArchive& a) {
  a.remove(1);
  const auto directory = io::posix_file_system().open_directory(a.path.string()).value();
  EXPECT_TRUE(jss::record_gap(*directory, {.first = 31, .last = 60}, "seg_0000000000.jss"));
}

void lower_latest_time(OddArchive& a) {
  std::string latest(sizeof k_time, '\0');
  base::store_le(latest.data(), std::uint64_t{k_time + 60});
  a.flip(1, a.get(1).find(latest) + 5);
  EXPECT_LT(jss::load_header(base::as_bytes(a.get(1)).data()).max_witnessed_at, k_time);
}

void swap_segments(OddArchive& a) {
  a.move(1, 9);
  a.move(2, 1);
  a.move(9, 2);
}

void repeat_inner_segment(OddArchive& a) {
  a.move(3, 4);
  a.put(3, a.get(1));
}

void repeat_active_block(OddArchive& a) {
  a.unseal(3);
  a.put(3, a.get(3) + jss::test::first_frame(a.get(3)));
}

void add_unordered_block(OddArchive& a) {
  std::vector<jss::test::Row> rows;
  for (const unsigned seq : {122U, 121U, 123U}) {
    jss::test::Row& row = rows.emplace_back();
    row.seq = seq;
    row.witnessed_at = k_time + seq;
    row.kind = 3;
    row.did = "did:plc:odd";
    row.collection = "app.bsky.feed.post";
    row.rkey = "self";
    row.rev = "3mptbypluud22";
  }
  a.put(4, a.active_header + jss::test::block_of(rows));
  a.seal();
}

const OddCase k_odd_cases[] = {
    {"Intact", 120, 0, Served::same, [](OddArchive&) {}},
    {"OldestRemoved", 90, 0, Served::same, [](OddArchive& a) { a.remove(0); }},
    {"NamesSkipped", 120, 0, Served::same, [](OddArchive& a) { a.move(3, 7); }},
    {"SegmentMissing", 90, 2, Served::same, [](OddArchive& a) { a.remove(1); }},
    {"GapRecorded", 90, 0, Served::same, record_missing_segment},
    {"RowsUnordered", 123, 0, Served::same, add_unordered_block},
    {"LeftoverTemporary", 120, 0, Served::same,
     [](OddArchive& a) { varve::test::write_file(a.file(1).concat(".tmp"), a.get(1)); }},
    {"EmptyActiveSegment", 120, 0, Served::same, [](OddArchive& a) { a.put(4, a.active_header); }},
    {"BlockCorrupt", 110, 2, Served::same, [](OddArchive& a) { a.flip(1, a.offset_of(1, 2) - 1); }},
    {"LastBlockCorrupt", 110, 2, Served::same,
     [](OddArchive& a) { a.flip(3, a.offset_of(3, 3) - 1); }},
    {"UnusedPrefixCorrupt", 120, 0, Served::same,
     [](OddArchive& a) { a.flip(1, a.offset_of(1, 1)); }},
    {"CopiedUnderLaterName", 150, 2, Served::unplanned, [](OddArchive& a) { a.put(4, a.get(1)); }},
    {"CopiedOverTheNext", 120, 2, Served::unplanned, [](OddArchive& a) { a.put(1, a.get(0)); }},
    {"CopiedIntoTheMiddle", 150, 2, Served::unplanned, repeat_inner_segment},
    {"SegmentsSwapped", 120, 2, Served::unplanned, swap_segments},
    {"ChecksumCorrupt", 120, 2, Served::unplanned, [](OddArchive& a) { a.flip(1, 5); }},
    {"TimeBoundCorrupt", 120, 2, Served::unplanned, lower_latest_time},
    {"IndexCorrupt", 120, 2, Served::unplanned,
     [](OddArchive& a) { a.flip(1, a.offset_of(1, 3)); }},
    {"BytesAppended", 120, 2, Served::unplanned,
     [](OddArchive& a) { a.put(1, a.get(1) + "more"); }},
    {"MagicCorrupt", 120, 2, Served::unlisted, [](OddArchive& a) { a.flip(1, 0); }},
    {"LastMagicCorrupt", 120, 2, Served::unlisted, [](OddArchive& a) { a.flip(3, 0); }},
    {"Truncated", 100, 2, Served::unlisted,
     [](OddArchive& a) { a.put(1, a.get(1).substr(0, a.offset_of(1, 1))); }},
    {"ActiveRows", 120, 0, Served::sealed_only, [](OddArchive& a) { a.unseal(3); }},
    {"TornTail", 110, 1, Served::sealed_only, [](OddArchive& a) { a.unseal(3, 2, 20); }},
    {"ActiveFrameCorrupt", 110, 2, Served::sealed_only,
     [](OddArchive& a) { a.unseal(3).flip(3, a.offset_of(3, 1) + 8); }},
    {"ActiveBlockRepeated", 130, 2, Served::sealed_only, repeat_active_block},
    {"UnsealedInTheMiddle", 120, 0, Served::sealed_only, [](OddArchive& a) { a.unseal(1); }},
    {"UnsealedAndShort", 110, 2, Served::sealed_only, [](OddArchive& a) { a.unseal(1, 2); }},
};

class OddArchives : public ::testing::TestWithParam<OddCase> {
 protected:
  using Outcome = std::pair<int, std::vector<std::string>>;  // the exit code and the rows
  struct Read {
    std::string flag;
    ScanRequest request;
  };

  void SetUp() override {
    GetParam().change(archive_);
    context_.stores.emplace_back().path = archive_.path.string();
    context_.archive = 0;
    ASSERT_TRUE(install_archive_endpoints(context_));
    server_.add_prefix("GET", "/bucket", std::bind_front(&OddArchives::bucket, this));
    ASSERT_TRUE(server_.start());
  }
  void TearDown() override { server_.stop(std::chrono::milliseconds(1000)); }

  static std::vector<Read> reads() {
    std::vector<Read> all = {
        {"--threads=1", {}}, {"--reverse", {}}, {"--strict", {}}, {"--seq=45..105", {}}};
    all[1].request.reverse = true;
    all[2].request.strict = true;
    all[3].request.predicate.seq_first = 45;
    all[3].request.predicate.seq_last = 105;
    all.push_back({std::format("--since={}", k_time + 50), {}});
    all.back().request.predicate.since_us = k_time + 50;
    return all;
  }
  static Outcome outcome(const Result<std::unique_ptr<StoreView>>& view, const Read& read) {
    if (!view) {
      return {exit_code(view.error()), {}};
    }
    const TriedScan scan = try_scan(**view, read.request);
    return {scan.summary ? exit_code(scan.summary->verdict) : exit_code(scan.summary.error()),
            scan.lines};
  }
  static Outcome from_directory(const std::filesystem::path& path, const Read& read = {}) {
    return outcome(jss::format().open(io::posix_file_system(), path.string(), {}), read);
  }

  void expect_same_from_bucket(const Read& read) const {
    varve::test::RunOptions options;
    options.environment = {{"AWS_ENDPOINT_URL", server_.url()},
                           {"AWS_ENDPOINT_URL_S3", server_.url()},
                           {"AWS_ACCESS_KEY_ID", "reader"},
                           {"AWS_SECRET_ACCESS_KEY", "secret"},
                           {"HOME", archive_.scratch.path().string()}};
    const auto remote = varve::test::run_tool({"cat", "s3://bucket/archive", read.flag}, options);
    EXPECT_EQ(Outcome(remote.exit_code, varve::test::lines_of(remote.out)),
              from_directory(archive_.path, read))
        << remote.err;
  }

  void expect_same_from_server(const Read& read) const {
    const Outcome remote = outcome(open_remote(server_.url(), {}, quick_options()), read);
    const Served served = GetParam().served;
    if (served == Served::unlisted ||
        (served == Served::unplanned && read.request.predicate.seq_first)) {
      EXPECT_EQ(remote, Outcome(74, {}));
      return;
    }
    const ScratchDirectory visible;
    for (const auto& entry : std::filesystem::directory_iterator(archive_.path)) {
      if (served != Served::sealed_only ||
          !varve::test::read_file(entry.path()).starts_with(archive_.active_header)) {
        std::filesystem::copy(entry.path(), visible.path());
      }
    }
    EXPECT_EQ(remote, from_directory(visible.path(), read));
  }

  void expect_rows_or_error_from_stream() const {
    std::vector<std::uint64_t> all;
    for (const std::string& line : from_directory(archive_.path).second) {
      all.push_back(std::stoull(line.substr(line.find(':') + 1)));
    }
    std::ranges::sort(all);
    all.erase(std::unique(all.begin(), all.end()), all.end());
    const bool may_fail = GetParam().exit_code == 2 || GetParam().change == record_missing_segment;
    const auto service =
        StreamService::open(io::posix_file_system(), archive_.path.string(), wide_open());
    if (!service) {
      EXPECT_TRUE(may_fail && service.error().code == ErrorCode::damaged) << service.error().text();
      return;
    }
    FakeClient client(**service, v2, std::format("cursor={}", all.front()), all.size());
    client.socket.wait_for(all.size());
    client.socket.leave();
    client.join();
    std::vector<std::uint64_t> sent = seqs_of(client.socket);
    if (client.socket.close_code == 0) {
      EXPECT_EQ(sent, all);
      return;
    }
    EXPECT_TRUE(may_fail) << client.socket.sent().back().data;
    EXPECT_EQ(client.socket.close_code, 1011);
    sent.pop_back();  // the error
    all.resize(sent.size());
    EXPECT_EQ(sent, all) << "a client that reconnects would skip rows";
  }

  OddArchive archive_;

 private:
  // The scratch directory as a bucket.
  HttpResponse bucket(const HttpRequest& request) const {
    const std::string* const prefix = request.parameter("prefix");
    const auto path = archive_.scratch / (prefix != nullptr ? *prefix : request.path.substr(8));
    HttpResponse answer;
    if (prefix == nullptr) {
      if (!std::filesystem::is_regular_file(path)) {
        return error_answer(404, "no such key");
      }
      answer.body.emplace_back(varve::test::read_file(path));
      return answer;
    }
    std::string xml;
    std::error_code absent;
    for (const auto& entry : std::filesystem::directory_iterator(path, absent)) {
      const std::string key = *prefix + entry.path().filename().string();
      xml += entry.is_directory()
                 ? std::format("<CommonPrefixes><Prefix>{}/</Prefix></CommonPrefixes>", key)
                 : std::format("<Contents><Key>{}</Key><Size>{}</Size></Contents>", key,
                               entry.file_size());
    }
    answer.body.emplace_back("<ListBucketResult>" + xml + "</ListBucketResult>");
    return answer;
  }

  HttpServer server_{[] {
    HttpServerOptions any_port;
    any_port.port = 0;
    return any_port;
  }()};
  Metrics metrics_;
  ServeContext context_{server_, metrics_, io::posix_file_system(), {}, {}, {}};
};

TEST_P(OddArchives, ReadAlikeEverywhere) {
  const auto [code, rows] = from_directory(archive_.path);
  EXPECT_EQ(code, GetParam().exit_code);
  EXPECT_EQ(rows.size(), GetParam().rows);
  for (const Read& read : reads()) {
    SCOPED_TRACE(read.flag);
    if (const auto part = from_directory(archive_.path, read);
        read.request.predicate.seq_first && code == 2 && part.second.size() < 61) {
      EXPECT_EQ(part.first, 2) << "rows of the range are missing";
    }
    expect_same_from_bucket(read);
    expect_same_from_server(read);
  }
  expect_rows_or_error_from_stream();
}

INSTANTIATE_TEST_SUITE_P(Table, OddArchives, ::testing::ValuesIn(k_odd_cases),
                         ::testing::PrintToStringParamName());

}  // namespace
}  // namespace varve::serve::test
