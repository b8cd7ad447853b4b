// SPDX-License-Identifier: MIT OR Apache-2.0
// Files that another process cuts, extends or replaces while they are read: "try again" or a
// smaller horizon, never a signal and never false damage.
#include <gtest/gtest.h>

#include <atomic>
#include <cstdio>
#include <functional>
#include <thread>
#include <utility>

#include "base/bytes.hpp"
#include "tests/exhaustive/sight.hpp"
#include "tests/jss/generated_rows.hpp"
#include "tests/jss/view_support.hpp"
#include "tests/sim/fixed_environment.hpp"
#include "tests/sim/simulated.hpp"
#include "varve/jss.hpp"
#include "varve/jss_compact.hpp"

namespace varve::jss::test {
namespace {

using varve::test::ScratchDirectory;
using varve::test::write_file;

// Runs an action when the first batch arrives.
class InterruptingSink final : public BatchSink {
 public:
  explicit InterruptingSink(std::function<void()> action) : action_(std::move(action)) {}
  Result<bool> consume(Batch batch) override {
    if (rows == 0) {
      action_();
    }
    rows += batch.rows;
    return true;
  }
  std::uint64_t rows = 0;

 private:
  std::function<void()> action_;
};

TEST(JssLive, AFileCutWhileItIsReadIsAnErrorAndNoDamage) {
  for (const char* name : {"before_rewrite.jss", "active.jss"}) {
    for (const std::uint64_t size : {0ULL, 100ULL, 300ULL, 900ULL}) {
      const ScratchDirectory scratch;
      const fs::path path = varve::test::copy_tree(
          varve::test::shared_path("fixtures/jss/" + std::string(name)), scratch / "live.jss");
      const auto view = open_view(path);
      InterruptingSink sink([&] { fs::resize_file(path, size); });
      FindingList findings;
      ScanRequest request;
      request.threads = 1;
      const auto summary = view->scan(request, sink, findings);
      ASSERT_FALSE(summary.has_value()) << name << " " << size;
      EXPECT_EQ(summary.error().code, ErrorCode::locked);
      EXPECT_EQ(summary.error().reason, "changed-while-reading");
      EXPECT_EQ(findings.errors(), 0U);
    }
  }
}

TEST(JssLive, WhatIsAppendedLaterLiesBehindTheHorizon) {
  for (const char* name : {"before_rewrite.jss", "active.jss"}) {
    const ScratchDirectory scratch;
    const fs::path path = varve::test::copy_tree(
        varve::test::shared_path("fixtures/jss/" + std::string(name)), scratch / "live.jss");
    const auto view = open_view(path);
    const std::string whole = varve::test::read_file(path);
    write_file(path, whole + "bytes of another process that appends");
    EXPECT_EQ(verify_view(*view).report.verdict, Verdict::clean) << name;
    EXPECT_EQ(scan_lines(*view).summary.verdict, Verdict::clean) << name;
  }
}

// Another process that cuts the file somewhere and writes the rest again, without pause.
class BusyWriter {
 public:
  BusyWriter(fs::path path, std::string whole)
      : path_(std::move(path)), whole_(std::move(whole)), thread_([this](std::stop_token stop) {
          std::uint64_t state = 9;
          while (!stop.stop_requested()) {
            state = state * 6364136223846793005 + 1442695040888963407;
            rewrite_from(256 + (state >> 33) % (whole_.size() - 256));
          }
        }) {}

 private:
  void rewrite_from(std::size_t cut) const {
    std::FILE* file = std::fopen(path_.c_str(), "r+b");
    fs::resize_file(path_, cut);
    std::fseek(file, static_cast<long>(cut), SEEK_SET);
    std::fwrite(whole_.data() + cut, 1, whole_.size() - cut, file);
    std::fclose(file);
  }

  const fs::path path_;
  const std::string whole_;
  std::jthread thread_;
};

// A writer appends, tears and cuts its tail again and again while readers verify: they see whole
// rows, a torn tail or "try again", never damage.
TEST(JssLive, NoFalseDamageBesideABusyWriter) {
  const ScratchDirectory scratch;
  const std::string whole =
      varve::test::read_file(varve::test::shared_path("fixtures/jss/active.jss"));
  const fs::path path = scratch / "seg_0000000000.jss";
  write_file(path, whole);
  BusyWriter writer(path, whole);
  int answers = 0;
  for (int round = 0; round < 300; ++round) {
    const auto view = format().open(io::posix_file_system(), path.string(), {});
    if (!view) {
      EXPECT_EQ(view.error().code, ErrorCode::locked);
      continue;
    }
    FindingList findings;
    const auto report = (*view)->verify({}, findings);
    if (!report) {
      EXPECT_EQ(report.error().code, ErrorCode::locked) << report.error().text();
      continue;
    }
    ++answers;
    EXPECT_NE(report->verdict, Verdict::damaged);
    if (report->verdict == Verdict::damaged) {
      ADD_FAILURE() << findings.findings().at(0).code << findings.findings().at(0).offset;
      break;
    }
  }
  EXPECT_GT(answers, 0);
}

// A reader and, before one of its calls, another process that changes the file. Deterministic:
// every call of the reader in turn.
struct Meddled {
  bool met = false;  // the call was reached
  Result<VerifyReport> report = VerifyReport{};
  Result<ScanSummary> summary = ScanSummary{};
  std::uint64_t rows = 0;
};

constexpr std::uint64_t k_never = UINT64_MAX;

Meddled read_while(const std::string& content, std::uint64_t call,
                   const std::function<void(io::SimulatedFileSystem&)>& meddle) {
  Meddled out;
  for (const bool verify : {true, false}) {
    io::SimulatedFileSystem files;
    EXPECT_TRUE(files.put("/live.jss", base::as_bytes(content)));
    const auto view = format().open(files, "/live.jss", {});
    EXPECT_TRUE(view);
    std::uint64_t calls = 0;
    files.set_hook([&](const io::Call&) {
      if (calls++ == call) {
        meddle(files);
        out.met = true;
      }
    });
    FindingList findings;
    if (verify) {
      VerifyRequest request;
      request.threads = 1;
      out.report = (*view)->verify(request, findings);
    } else {
      InterruptingSink sink([] {});
      ScanRequest request;
      request.threads = 1;
      out.summary = (*view)->scan(request, sink, findings);
      out.rows = sink.rows;
    }
    files.set_hook(nullptr);
  }
  return out;
}

TEST(JssLive, ACutBeforeAnyCallIsTryAgainOrASmallerHorizon) {
  for (const char* name : {"before_rewrite.jss", "active.jss"}) {
    const std::string whole =
        varve::test::read_file(varve::test::shared_path("fixtures/jss/" + std::string(name)));
    const Meddled uncut = read_while(whole, k_never, {});
    std::uint64_t noticed = 0;
    for (std::uint64_t size = 0; size < whole.size(); size += 61) {
      const Meddled cut = read_while(whole.substr(0, size), k_never, {});
      bool met = true;
      for (std::uint64_t call = 0; met; ++call) {
        SCOPED_TRACE(std::string(name) + " cut to " + std::to_string(size) + " before call " +
                     std::to_string(call));
        const Meddled seen = read_while(
            whole, call, [size](auto& files) { (void)files.set_size("/live.jss", size); });
        met = seen.met;
        if (seen.report) {
          EXPECT_TRUE(seen.report->verdict == Verdict::clean ||
                      seen.report->verdict == cut.report->verdict)
              << to_text(seen.report->verdict);
        } else {
          EXPECT_EQ(seen.report.error().code, ErrorCode::locked) << seen.report.error().text();
          ++noticed;
        }
        if (seen.summary) {
          EXPECT_TRUE(seen.rows == uncut.rows || seen.rows == cut.rows) << seen.rows;
        } else {
          EXPECT_EQ(seen.summary.error().code, ErrorCode::locked) << seen.summary.error().text();
        }
      }
    }
    EXPECT_GT(noticed, 10U) << name;
  }
}

TEST(JssLive, GrowthBeforeAnyCallIsUnseen) {
  for (const char* name : {"before_rewrite.jss", "active.jss"}) {
    const std::string whole =
        varve::test::read_file(varve::test::shared_path("fixtures/jss/" + std::string(name)));
    const std::uint64_t rows = read_while(whole, k_never, {}).rows;
    bool met = true;
    for (std::uint64_t call = 0; met; ++call) {
      SCOPED_TRACE(std::string(name) + " before call " + std::to_string(call));
      const Meddled seen = read_while(whole, call, [&](auto& files) {
        (void)files.put("/live.jss", base::as_bytes(whole + "what another process appends"));
      });
      met = seen.met;
      ASSERT_TRUE(seen.report && seen.summary);
      EXPECT_EQ(seen.report->verdict, Verdict::clean);
      EXPECT_EQ(seen.summary->verdict, Verdict::clean);
      EXPECT_EQ(seen.rows, rows);
    }
  }
}

// What a segment holds after each call of a writer that appends to it and seals it.
std::vector<std::string> contents_while_sealing() {
  std::vector<std::string> out;
  io::SimulatedFileSystem files;
  EXPECT_TRUE(Writer::create(files, "/live.jss"));
  const auto look = [&] {
    const auto bytes = files.get("/live.jss");
    std::string now(base::as_text(*bytes));
    if (out.empty() || out.back() != now) {
      out.push_back(std::move(now));
    }
  };
  const auto writer = Writer::open(files, "/live.jss", {.threads = 1, .block_rows = 4});
  EXPECT_TRUE(writer);
  files.set_hook([&](const io::Call&) { look(); });
  RowMaker maker(5);
  for (int row = 0; row < 10; ++row) {
    const Row made = maker.next();
    EXPECT_TRUE((*writer)->append(made.event()));
    EXPECT_TRUE(row % 3 != 0 || (*writer)->flush());
  }
  EXPECT_TRUE((*writer)->seal());
  files.set_hook(nullptr);
  look();
  return out;
}

// The file goes from one content to another before each call of a reader in turn, from the first
// one that opens the store.
void expect_no_damage_between(const std::string& from, const std::string& to) {
  bool met = true;
  for (std::uint64_t call = 0; met; ++call) {
    SCOPED_TRACE("before call " + std::to_string(call));
    io::SimulatedFileSystem files;
    ASSERT_TRUE(files.put("/live.jss", base::as_bytes(from)));
    met = false;
    std::uint64_t calls = 0;
    files.set_hook([&](const io::Call&) {
      if (calls++ == call) {
        (void)files.put("/live.jss", base::as_bytes(to));
        met = true;
      }
    });
    const auto view = format().open(files, "/live.jss", {});
    ASSERT_TRUE(view) << view.error().text();
    FindingList findings;
    VerifyRequest request;
    request.threads = 1;
    const auto report = (*view)->verify(request, findings);
    ASSERT_TRUE(report) << report.error().text();
    ASSERT_TRUE(report->verdict == Verdict::clean || report->verdict == Verdict::torn)
        << findings.findings().at(0).message;
  }
}

TEST(JssLive, SealingBeforeAnyCallIsNoDamage) {
  const std::vector<std::string> contents = contents_while_sealing();
  ASSERT_GT(contents.size(), 5U);
  for (std::size_t from = 0; from < contents.size(); ++from) {
    for (std::size_t to = from + 1; to < contents.size(); ++to) {
      SCOPED_TRACE("from content " + std::to_string(from) + " to " + std::to_string(to));
      expect_no_damage_between(contents[from], contents[to]);
    }
  }
}

// The size of a file follows a write page by page.
TEST(JssLive, ASizeTakenWhileTheFooterWasWrittenIsNotTheEndOfTheSealedFile) {
  const std::vector<std::string> contents = contents_while_sealing();
  const std::string& with_footer = contents.end()[-2];
  const std::size_t frames_end = contents.end()[-3].size();
  ASSERT_LT(frames_end, with_footer.size());
  for (std::size_t size = frames_end; size < with_footer.size() && !HasFailure(); size += 7) {
    SCOPED_TRACE("at a size of " + std::to_string(size));
    expect_no_damage_between(with_footer.substr(0, size), contents.back());
  }
}

// A read is not kept apart from a write. The file's time tells nothing: it was set before.
TEST(JssLive, AHeaderReadWhileItWasWrittenIsReadAgain) {
  const std::vector<std::string> contents = contents_while_sealing();
  const std::string& active = contents.end()[-2];
  const std::string& sealed = contents.back();
  for (std::size_t at = 0; at < k_header_bytes; ++at) {
    for (const std::string& mixed :
         {sealed.substr(0, at) + active.substr(at), active.substr(0, at) + sealed.substr(at)}) {
      io::FixedEnvironment still;
      io::SimulatedFileSystem files({.environment = &still});
      ASSERT_TRUE(files.put("/live.jss", base::as_bytes(mixed)));
      std::atomic<bool> read = false;  // the hook runs on every thread that reads
      files.set_hook([&](const io::Call& call) {
        if (read.exchange(call.kind == io::CallKind::read)) {
          (void)files.put("/live.jss", base::as_bytes(sealed));
        }
      });
      const auto view = format().open(files, "/live.jss", {});
      ASSERT_TRUE(view) << view.error().text();
      const Verdict verdict = verify_view(**view).report.verdict;
      ASSERT_EQ(verdict, mixed == active ? Verdict::torn : Verdict::clean) << at;
    }
  }
}

// Whoever writes to a hurt file without pause does not keep its readers waiting for ever.
TEST(JssLive, AHurtHeaderIsToldHoweverOftenTheFileIsWrittenTo) {
  io::SimulatedFileSystem files;
  ASSERT_TRUE(Writer::create(files, "/live.jss"));
  base::Bytes bytes = files.get("/live.jss").value();
  bytes[0] ^= std::byte{1};
  files.set_hook([&](const io::Call&) { ASSERT_TRUE(files.put("/live.jss", bytes)); });
  const auto view = format().open(files, "/live.jss", {});
  ASSERT_TRUE(view) << view.error().text();
  EXPECT_EQ(verify_view(**view).report.verdict, Verdict::damaged);
}

// The program itself beside a process that cuts and extends the file without pause.
TEST(JssLive, TheProgramEndsWithoutSignalAndWithoutFalseDamage) {
  if (std::string_view(VARVE_TEST_TOOL).empty()) {
    GTEST_SKIP() << "the program is not built";
  }
  const ScratchDirectory scratch;
  const std::string whole =
      varve::test::read_file(varve::test::shared_path("fixtures/jss/active.jss"));
  const fs::path path = scratch / "seg_0000000000.jss";
  write_file(path, whole);
  BusyWriter writer(path, whole);
  const std::uint64_t rounds = varve::test::scaled(48);
  for (std::uint64_t round = 0; round < rounds; ++round) {
    for (const char* verb : {"verify", "cat"}) {
      const auto result = varve::test::run_tool({verb, path.string()});
      const bool fine = result.exit_code == 0 || result.exit_code == 1 || result.exit_code == 75;
      ASSERT_TRUE(fine) << verb << " gave " << result.exit_code << "\n" << result.out << result.err;
    }
  }
}

TEST(JssLive, AMemberReplacedByARewriteIsTakenAsItIsNow) {
  const ScratchDirectory scratch;
  const fs::path path = scratch / "seg_0000000000.jss";
  varve::test::copy_tree(varve::test::shared_path("fixtures/jss/before_rewrite.jss"), path);
  const auto view = open_view(scratch.path());
  EXPECT_EQ(scan_lines(*view).lines.size(), 16U);
  varve::test::copy_tree(varve::test::shared_path("fixtures/jss/after_rewrite_by_upstream.jss"),
                         scratch / "seg_0000000000.jss.tmp");
  fs::rename(scratch / "seg_0000000000.jss.tmp", path);
  const Scanned scanned = scan_lines(*view);
  EXPECT_EQ(scanned.lines.size(), 9U);
  EXPECT_EQ(scanned.summary.verdict, Verdict::clean);
}

// A compaction drops a row for a newer one, which a reader that opened the archive before it does
// not look at: the record is there all the same.
void read_update_after_compaction(bool reuse_inode) {
  io::SimulatedFileSystem files;
  ASSERT_TRUE(Writer::create(files, "/archive"));
  const auto write = [&](std::uint8_t kind, const char* payload) {
    const auto writer = Writer::open(files, "/archive", {.threads = 1});
    ASSERT_TRUE(writer);
    Row row = RowMaker(1).next();
    row.kind = kind;
    row.collection = "a.b.c";
    row.rkey = "k";
    row.payload = payload;
    ASSERT_TRUE((*writer)->append(row.event()));
    ASSERT_TRUE((*writer)->seal());
  };
  write(1, "\x01");
  const auto view = format().open(files, "/archive", {});
  ASSERT_TRUE(view);
  write(2, "\x02");
  const auto directory = files.open_directory("/archive").value();
  const char* const name = "seg_0000000000.jss";
  const auto copy = [&](const char* from, const char* to, io::OpenMode mode) {
    std::vector<std::byte> bytes(directory->identity_of(from).value().size_bytes);
    ASSERT_TRUE(directory->open_file(from, io::OpenMode::read).value()->read_at(bytes, 0));
    const auto file = directory->open_file(to, mode).value();
    ASSERT_TRUE(file->truncate(0) && file->write_at(bytes, 0));
  };
  ASSERT_TRUE(directory->rename(name, *directory, "inode"));
  copy("inode", name, io::OpenMode::create);
  ASSERT_EQ(compact(files, "/archive", {.threads = 1}).value().rewritten.size(), 1U);
  if (reuse_inode) {
    copy(name, "inode", io::OpenMode::read_write);
    ASSERT_TRUE(directory->rename("inode", *directory, name));
  }
  ScanRequest request;
  request.face = Face::state;
  FindingList findings;
  std::vector<std::string> lines;
  varve::test::LineSink sink(**view, Face::state, lines);
  ASSERT_TRUE((*view)->scan(request, sink, findings));
  ASSERT_EQ(lines.size(), 1U);
  EXPECT_NE(lines[0].find("\"record\":2"), std::string::npos) << lines[0];
  const std::string did = RowMaker(1).next().did;
  const auto record = (*view)->get("at://" + did + "/a.b.c/k", {}, findings);
  ASSERT_TRUE(record) << record.error().text();
  EXPECT_EQ(record->raw, "\x02");
}

TEST(JssLive, ARecordUpdatedBeforeACompactionIsNotMissed) { read_update_after_compaction(false); }
TEST(JssLive, NorIfTheRewriteGetsTheOldInode) { read_update_after_compaction(true); }

}  // namespace
}  // namespace varve::jss::test
