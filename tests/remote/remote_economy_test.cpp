// SPDX-License-Identifier: MIT OR Apache-2.0
// How many bytes and segments a command fetches.
#include <algorithm>
#include <map>
#include <random>
#include <set>

#include "explorer/services/context.hpp"
#include "mirror/mirror.hpp"
#include "tests/from_environment.hpp"
#include "tests/remote/remote_support.hpp"

namespace varve::serve::test {
namespace {

constexpr std::int64_t k_noise_epoch_us = 1'790'000'000'000'000;
constexpr const char* k_first_segment = "seg_0000000000.jss";

// Rows that do not compress. Row N has the key "kN", and each segment has an account of its own.
struct NoiseArchive {
  unsigned segments = 1;
  unsigned blocks = 100;  // per segment
  std::size_t payload_bytes = 1000;
  static constexpr unsigned k_block_rows = 10;

  static std::string did(unsigned segment) {
    return "did:plc:" + std::string(24, static_cast<char>('a' + segment));
  }
  jss::test::Row row(unsigned number) const {
    jss::test::Row out;
    out.kind = 1;
    out.witnessed_at = k_noise_epoch_us + number;
    out.did = did(number / k_block_rows / blocks);
    out.collection = "app.bsky.feed.post";
    out.rkey = "k" + std::to_string(number);
    out.rev = "3mptbypluud2a";
    std::mt19937_64 random(number);
    for (out.payload.reserve(payload_bytes + 8); out.payload.size() < payload_bytes;) {
      const std::uint64_t word = random();
      out.payload.append(reinterpret_cast<const char*>(&word), sizeof word);
    }
    return out;
  }
  // `patched`: a row whose payload has one other byte.
  void write(const std::filesystem::path& at, unsigned patched = UINT32_MAX) const {
    ASSERT_TRUE(jss::Writer::create(io::posix_file_system(), at.string()));
    jss::WriterOptions options;
    options.block_rows = k_block_rows;
    const auto writer = jss::Writer::open(io::posix_file_system(), at.string(), options).value();
    for (unsigned number = 0; number < segments * blocks * k_block_rows; ++number) {
      jss::test::Row next = row(number);
      next.payload[500] = static_cast<char>(next.payload[500] + (number == patched ? 1 : 0));
      ASSERT_TRUE(writer->append(next.event()));
      if ((number + 1) % (blocks * k_block_rows) == 0) {
        ASSERT_TRUE(writer->seal());
      }
    }
    ASSERT_TRUE(writer->close());
  }
  // Deletes one row of every hundredth block, and compacts.
  void compact(const std::filesystem::path& at) const {
    const auto writer = jss::Writer::open(io::posix_file_system(), at.string()).value();
    for (unsigned block = 50; block < segments * blocks; block += 100) {
      jss::test::Row gone = row(block * k_block_rows + 5);
      gone.kind = 3;
      gone.payload.clear();
      gone.witnessed_at += 1'000'000'000;
      ASSERT_TRUE(writer->append(gone.event()));
    }
    ASSERT_TRUE(writer->seal());
    ASSERT_TRUE(writer->close());
    ASSERT_TRUE(jss::compact(io::posix_file_system(), at.string()));
  }
};

class RemoteEconomy : public ::testing::Test {
 protected:
  std::uint64_t archive_bytes() const {
    std::uint64_t bytes = 0;
    for (const auto& entry : std::filesystem::directory_iterator(archive_)) {
      bytes += entry.file_size();
    }
    return bytes;
  }
  MirrorReport mirror_from(const std::string& url, const MirrorOptions& options = {}) {
    return Mirror::open(io::posix_file_system(), io::system_environment(), url, copy_.string(),
                        quick_options(), options)
        .value()
        ->round()
        .value();
  }
  void expect_copied(const char* name = k_first_segment) {
    EXPECT_TRUE(varve::test::read_file(copy_ / name) == varve::test::read_file(archive_ / name));
  }

  ScratchDirectory scratch_;
  std::filesystem::path archive_ = scratch_ / "archive";
  std::filesystem::path copy_ = scratch_ / "copy";
};

// Behaves as the hosted archive does. It wants a key, redirects downloads to a signed address at
// another origin, cuts a download where its quota ends, and then answers 429 until it is refilled.
class MeteredArchive {
 public:
  MeteredArchive(const std::filesystem::path& archive, std::uint64_t burst_bytes)
      : origin_(archive), cdn_(archive), burst_bytes_(burst_bytes), left_(burst_bytes) {
    origin_.tamper([this](const Asked& asked, Answer& answer) {
      const std::lock_guard lock(mutex_);
      const auto now = std::chrono::steady_clock::now();
      left_ = left_ == 0 && now >= refill_ ? burst_bytes_ : left_;
      if (asked.header("authorization") != "Bearer sesame") {
        answer = Answer::error(401, "invalid bearer credential");
      } else if (left_ == 0) {
        answer = Answer::error(429, "byte limit exceeded");
        answer.set("Retry-After", "1");
      } else if (asked.service == "getSegment" || asked.service == "getBlock") {
        const std::uint64_t granted = std::min<std::uint64_t>(left_, answer.body.size());
        left_ -= granted;
        refill_ = now + std::chrono::seconds(1);
        cuts_ += granted < answer.body.size() ? 1 : 0;
        answer =
            Answer::redirect(307, cdn_.url() + asked.target + "&token=" + std::to_string(granted));
      }
    });
    cdn_.tamper([](const Asked& asked, Answer& answer) {
      EXPECT_EQ(asked.header("authorization"), "");
      if (const auto granted = std::stoull(asked.query.at("token")); granted < answer.body.size()) {
        answer.cut_after = granted;
      }
    });
  }
  MeteredArchive(const MeteredArchive&) = delete;
  MeteredArchive& operator=(const MeteredArchive&) = delete;
  ~MeteredArchive() { origin_.tamper({}); }

  std::string url() const { return origin_.url(); }
  std::uint64_t bytes_sent() const { return origin_.body_bytes() + cdn_.body_bytes(); }
  unsigned cuts() const { return cuts_; }

 private:
  ArchiveServer origin_;
  ArchiveServer cdn_;
  std::mutex mutex_;
  std::uint64_t burst_bytes_;
  std::uint64_t left_;
  std::chrono::steady_clock::time_point refill_;
  std::atomic<unsigned> cuts_ = 0;
};

// VARVE_TEST_METERED_MIB=300 makes segments that are larger than the read cache.
TEST_F(RemoteEconomy, AMeteredArchiveSendsAtMostTwoPercentTwice) {
  const auto mebibytes = varve::test::from_environment("VARVE_TEST_METERED_MIB", 4);
  const NoiseArchive shape{2, static_cast<unsigned>(mebibytes * 13), 4000};
  shape.write(archive_);
  const std::uint64_t size = archive_bytes();
  const std::string out = (scratch_ / "rows.csv").string();
  const std::map<std::string, std::vector<std::string>> commands = {
      {"cat", {"cat", "", "--payload", "sha256"}},
      {"planned_cat", {"cat", "", "--payload", "sha256", "--seq", "..150"}},
      {"export", {"export", "", "--to", "csv", "-o", out}},
      {"mirror", {"mirror", "", copy_.string()}}};
  varve::test::RunOptions options;
  options.environment = {{"VARVE_API_KEY", "sesame"}};
  for (auto [name, words] : commands) {
    // The first 15 blocks, and the listing and plan, or everything.
    const std::uint64_t needed = name == "planned_cat" ? 15 * 10 * 4020 : size;
    const MeteredArchive server(archive_, needed * 2 / 5);
    words[1] = server.url();
    const auto result = varve::test::run_tool(words, options);
    EXPECT_EQ(result.exit_code, 0) << name << result.err;
    EXPECT_GE(server.cuts(), 2U) << name;
    EXPECT_LE(server.bytes_sent(), needed + needed / 50) << name;
    RecordProperty(name, std::to_string(server.bytes_sent()) + " of " + std::to_string(needed));
    if (words[0] == "cat") {
      words[1] = archive_.string();
      EXPECT_EQ(result.out, varve::test::run_tool(words).out);
    }
  }
  expect_copied();
  EXPECT_EQ(varve::test::lines_of(varve::test::read_file(out)).size(), 1 + 20U * shape.blocks);
}

TEST_F(RemoteEconomy, QueriesTouchOnlyTheSegmentsThatCanMatch) {
  NoiseArchive{8, 4}.write(archive_);
  ArchiveServer server(archive_);
  const std::string did = NoiseArchive::did(5);
  const std::vector<std::vector<std::string>> commands = {
      {"cat", "", "--since", std::to_string(k_noise_epoch_us + 205), "--until",
       std::to_string(k_noise_epoch_us + 215)},
      {"cat", "", "--reverse", "--did", did},
      {"cat", "", "--reverse", "--seq", "205..215"},
      {"state", "", "--did", did},
      {"get", "", "at://" + did + "/app.bsky.feed.post/k210"},
      {"get", "", "210"}};
  for (std::vector<std::string> words : commands) {
    std::set<std::string> touched;
    server.tamper([&](const Asked& asked, Answer&) {
      if (const std::size_t at = asked.target.find("seg_"); at != std::string::npos) {
        touched.insert(asked.target.substr(at, 18));
      }
    });
    words[1] = server.url();
    const auto remote = varve::test::run_tool(words);
    server.tamper({});
    words[1] = archive_.string();
    const auto local = varve::test::run_tool(words);
    EXPECT_EQ(remote.exit_code, 0) << words[2] << remote.err;
    EXPECT_NE(remote.out, "") << words[2];
    EXPECT_EQ(remote.out, local.out) << words[2];
    EXPECT_EQ(touched, std::set<std::string>{"seg_0000000005.jss"}) << words[2];
  }
}

TEST_F(RemoteEconomy, APlannedStateStillRefusesAMissingSegment) {
  NoiseArchive{4, 2}.write(archive_);
  std::filesystem::remove(archive_ / "seg_0000000002.jss");
  const ArchiveServer server(archive_);
  EXPECT_EQ(varve::test::run_tool({"state", server.url(), "--did", NoiseArchive::did(0)}).exit_code,
            2);
}

TEST_F(RemoteEconomy, GetWorksWithoutAPlanner) {
  NoiseArchive{2, 2}.write(archive_);
  ArchiveServer server(archive_);
  server.tamper([](const Asked& asked, Answer& answer) {
    answer = asked.service == "planSnapshot" ? Answer::error(501, "MethodNotImplemented") : answer;
  });
  FindingList findings;
  EXPECT_EQ(open_url(server.url())->get("25", {}, findings).value().raw,
            (NoiseArchive{2, 2}.row(24).payload));
}

TEST_F(RemoteEconomy, APlannedGetFindsARecordThatMovesDuringTheRead) {
  const NoiseArchive shape{2, 2};
  shape.write(archive_);
  jss::test::Row newer = shape.row(3);
  newer.kind = 2;
  newer.payload = "newer";
  newer.witnessed_at += 1000;
  ArchiveServer server(archive_);
  server.tamper([&](const Asked& asked, Answer&) {
    if (asked.service == "planSnapshot" && asked.number == 1) {
      const auto writer = jss::Writer::open(io::posix_file_system(), archive_.string()).value();
      EXPECT_TRUE(writer->append(newer.event()) && writer->seal() && writer->close());
      EXPECT_TRUE(jss::compact(io::posix_file_system(), archive_.string()));
    }
  });
  FindingList findings;
  const auto record =
      open_url(server.url())->get("at://" + newer.did + "/app.bsky.feed.post/k3", {}, findings);
  ASSERT_TRUE(record) << record.error().text();
  EXPECT_EQ(record->raw, "newer");
}

TEST_F(RemoteEconomy, MirrorFetchesUnderTenPercentAfterOnePercentChanged) {
  const NoiseArchive shape{3};
  shape.write(archive_);
  const ArchiveServer server(archive_);
  mirror_from(server.url());
  shape.compact(archive_);
  const std::uint64_t before = server.body_bytes();
  const MirrorReport report = mirror_from(server.url());
  ASSERT_EQ(report.changes.size(), 4U);
  EXPECT_EQ(report.changes[0].fate, MirroredSegment::Fate::replaced);
  EXPECT_GT(report.changes[0].bytes_reused, report.changes[0].bytes / 10 * 9);
  EXPECT_LT(server.body_bytes() - before, archive_bytes() / 10);
  RecordProperty("fetched", std::to_string(server.body_bytes() - before) + " of " +
                                std::to_string(archive_bytes()));
  for (const MirroredSegment& change : report.changes) {
    expect_copied(change.name.c_str());
  }
}

TEST_F(RemoteEconomy, MirrorNoticesAChangedBlockOfTheSameSize) {
  const NoiseArchive shape;
  shape.write(archive_);
  const ArchiveServer server(archive_);
  mirror_from(server.url());
  std::filesystem::remove_all(archive_);
  shape.write(archive_, 75);
  ASSERT_TRUE(index_of(varve::test::read_file(archive_ / k_first_segment)) ==
              index_of(varve::test::read_file(copy_ / k_first_segment)));
  shape.compact(archive_);
  EXPECT_NE(mirror_from(server.url()).changes.at(0).bytes_reused, 0U);
  expect_copied();
}

TEST_F(RemoteEconomy, MirrorFetchesEverythingIfItsOwnBlocksAreDamaged) {
  const NoiseArchive shape;
  shape.write(archive_);
  const ArchiveServer server(archive_);
  mirror_from(server.url());
  std::string bytes = varve::test::read_file(copy_ / k_first_segment);
  bytes[5000] ^= 1;
  varve::test::write_file(copy_ / k_first_segment, bytes);
  shape.compact(archive_);
  const MirroredSegment change = mirror_from(server.url()).changes.at(0);
  EXPECT_EQ(change.fate, MirroredSegment::Fate::replaced);
  EXPECT_EQ(change.bytes_reused, 0U);
  expect_copied();
}

TEST_F(RemoteEconomy, MirrorResumesAPartlyAssembledSegment) {
  const NoiseArchive shape;
  shape.write(archive_);
  ArchiveServer server(archive_);
  mirror_from(server.url());
  shape.compact(archive_);
  const std::uint64_t before = server.body_bytes();
  server.tamper([](const Asked& asked, Answer& answer) {
    if (asked.service == "getSegment" && answer.body.size() > 8000) {  // the changed block
      answer = Answer::error(400, "InvalidRequest");
    }
  });
  EXPECT_EQ(mirror_from(server.url()).changes.at(0).fate, MirroredSegment::Fate::failed);
  server.tamper({});
  const MirroredSegment change = mirror_from(server.url()).changes.at(0);
  EXPECT_NE(change.bytes_before, 0U);
  EXPECT_NE(change.bytes_reused, 0U);
  EXPECT_LT(server.body_bytes() - before, archive_bytes() / 10);
  expect_copied();
}

TEST_F(RemoteEconomy, MirrorAsksForManyChecksumsAtOnceWhereTheServerAllows) {
  const NoiseArchive shape{1, 100, 2000};
  shape.write(archive_);
  HttpServerOptions any_port;
  any_port.port = 0;
  HttpServer server(any_port);
  Metrics metrics;
  ServeContext context{server, metrics, io::posix_file_system(), {}, {}, {}};
  context.stores.emplace_back().path = archive_.string();
  context.archive = 0;
  ASSERT_TRUE(install_archive_endpoints(context));
  ASSERT_TRUE(server.start());
  mirror_from(server.url());
  shape.compact(archive_);
  MirrorOptions options;
  unsigned replies = 0;
  options.progress = [&](std::uint64_t, std::uint64_t) { ++replies; };
  const MirrorReport report = mirror_from(server.url(), options);
  server.stop(std::chrono::milliseconds(1000));
  EXPECT_LT(report.bytes_fetched, archive_bytes() / 10);
  EXPECT_LT(replies, 12U);
  expect_copied();
}

}  // namespace
}  // namespace varve::serve::test
