// SPDX-License-Identifier: MIT OR Apache-2.0
// Reads and backups finish on their snapshot while maintenance replaces and removes its files.
#include <sys/resource.h>

#include <functional>

#include "jss/codec/names.hpp"
#include "jss/read/gap_notes.hpp"
#include "jss/read/segment_directory.hpp"
#include "tests/damage/counting_files.hpp"
#include "tests/exhaustive/sight.hpp"
#include "tests/jss/generated_rows.hpp"
#include "tests/jss/view_support.hpp"
#include "tests/sim/simulated.hpp"
#include "varve/jss.hpp"
#include "varve/jss_compact.hpp"

namespace varve::jss::test {
namespace {

class JssPinned : public ::testing::Test {
 protected:
  void SetUp() override {
    ASSERT_EQ(::getrlimit(RLIMIT_NOFILE, &limit_), 0);
    ASSERT_TRUE(Writer::create(files_, "/a"));
    for (int i = 0; i < 3; ++i) {
      update_all();
    }
  }
  void TearDown() override { ::setrlimit(RLIMIT_NOFILE, &limit_); }
  void allow_no_pins() const {
    const rlimit few{32, limit_.rlim_max};
    ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &few), 0);
  }

  // Seals a segment with a new version of one record per account.
  void update_all(int accounts = 5) {
    const auto writer = Writer::open(files_, "/a", {.threads = 1}).value();
    Row row = RowMaker(1).next();
    row.kind = 2;
    row.collection = "a.b.c";
    row.rkey = "k";
    row.payload = "\xa0";
    for (int i = 0; i < accounts; ++i) {
      row.did = "did:plc:n" + std::to_string(i);
      ASSERT_TRUE(writer->append(row.event()));
    }
    ASSERT_TRUE(writer->seal());
  }
  void compact_all() {
    ASSERT_FALSE(compact(files_, "/a", {.threads = 1}).value().rewritten.empty());
  }
  void expire() { ASSERT_TRUE(files_.open_directory("/a").value()->remove_file(*segment_name(0))); }
  void maintain() {
    update_all();
    compact_all();
    expire();
  }
  std::unique_ptr<StoreView> view(const char* path = "/a") {
    return format().open(files_, path, {}).value();
  }
  static std::vector<std::string> state(StoreView& of) {
    std::vector<std::string> lines;
    varve::test::LineSink sink(of, Face::state, lines);
    ScanRequest request;
    request.face = Face::state;
    FindingList findings;
    EXPECT_TRUE(of.scan(request, sink, findings));
    return lines;
  }
  // Backs up to /b, and runs `meddle` at the first write.
  void back_up_during(std::function<void()> meddle) {
    files_.set_hook([&](const io::Call& call) {
      if (call.kind == io::CallKind::write && meddle) {
        std::exchange(meddle, nullptr)();
      }
    });
    const auto report = format().backup(files_, "/a", "/b", {});
    files_.set_hook(nullptr);
    ASSERT_TRUE(report) << report.error().text();
    ASSERT_FALSE(meddle);
  }

  io::SimulatedFileSystem files_;
  rlimit limit_{};
};

TEST_F(JssPinned, ViewsShareOneVersionUntilItIsReleased) {
  const auto first = view();
  model::Snapshot snapshot = model::hold_snapshot(*first).value();
  const auto log = scan_lines(*first).lines;
  const auto live = state(*first);
  maintain();
  const auto second = view();
  ASSERT_TRUE(model::share_snapshot(*second, snapshot));
  for (StoreView* const one : {first.get(), second.get()}) {
    EXPECT_EQ(scan_lines(*one).lines, log);
    EXPECT_EQ(state(*one), live);
    EXPECT_EQ(verify_view(*one).report.intact_records, 15U);
  }
  const std::weak_ptr<const model::PinnedFiles> pins = std::exchange(snapshot, nullptr);
  EXPECT_TRUE(pins.expired()) << "an idle view holds no files";
  EXPECT_EQ(scan_lines(*second).lines, scan_lines(*view()).lines);
}

TEST_F(JssPinned, ACompactionOfNewerRowsDoesNotShowALostEnd) {
  const auto reader = view();
  const model::Snapshot snapshot = model::hold_snapshot(*reader).value();
  update_all();
  compact_all();
  FindingList findings;
  ASSERT_TRUE(reader->verify({}, findings));
  EXPECT_EQ(std::ranges::count(findings.findings(), "missing-end", &Finding::code), 0);
}

TEST_F(JssPinned, ALaterScanDoesNotSkipRowsThatAnEarlierOneSaw) {
  const auto reader = view();
  EXPECT_EQ(scan_lines(*reader).lines.size(), 15U);
  expire();
  LineCollector sink(*reader);
  FindingList findings;
  const auto summary = reader->scan({}, sink, findings);
  ASSERT_FALSE(summary);
  EXPECT_EQ(summary.error().code, ErrorCode::locked);
}

TEST_F(JssPinned, ABackupCopiesTheVersionWithWhichItBegan) {
  const auto log = scan_lines(*view()).lines;
  back_up_during([&] { maintain(); });
  EXPECT_EQ(scan_lines(*view("/b/a")).lines, log);
}

TEST_F(JssPinned, ABackupsNoteOfRetentionExplainsItsFirstSegment) {
  const auto archive = files_.open_directory("/a").value();
  std::uint64_t oldest = 0;
  const auto retain = [&] {
    const std::string name = *segment_name(oldest);
    ++oldest;
    EXPECT_TRUE(record_removed_segment(*archive, {oldest - 1, oldest * 5}, name));
    EXPECT_TRUE(archive->remove_file(name));
  };
  retain();
  // Retention comes at each call of the backup in turn.
  for (int moment = 0, calls = 1; moment < calls; ++moment) {
    update_all();
    calls = 0;
    files_.set_hook([&](const io::Call&) {
      if (calls++ == moment) {
        retain();
      }
    });
    const std::string target = "/b" + std::to_string(moment);
    const auto report = format().backup(files_, "/a", target, {});
    files_.set_hook(nullptr);
    ASSERT_TRUE(report) << report.error().text();
    const auto copy = files_.open_directory(target + "/a").value();
    EXPECT_LE(list_segments(*copy).value().front().number,
              read_removed_segment(*copy).value().value().number + 1)
        << moment;
  }
}

TEST_F(JssPinned, WithoutPinsABackupContinuesInTheCompactedFiles) {
  allow_no_pins();
  const auto live = state(*view());
  back_up_during([&] { compact_all(); });
  EXPECT_EQ(state(*view("/b/a")), live);
  EXPECT_EQ(scan_lines(*view("/b/a")).lines.size(), 10U)
      << "the first segment was not copied again";
}

TEST_F(JssPinned, WithoutPinsNoRecordIsLostToALaterSeal) {
  allow_no_pins();
  const auto reader = view();
  const model::Snapshot snapshot = model::hold_snapshot(*reader).value();
  const auto log_reader = view();
  back_up_during([&] {
    update_all();
    compact_all();
  });
  EXPECT_EQ(state(*reader).size(), 5U);
  LineCollector sink(*log_reader);
  FindingList findings;
  const auto log = log_reader->scan({}, sink, findings);
  EXPECT_TRUE(!log && log.error().code == ErrorCode::locked);
  EXPECT_EQ(state(*view("/b/a")).size(), 5U);
}

TEST_F(JssPinned, OpeningAndPinningReadOnlyHeaders) {
  varve::test::CountingFileSystem counted(files_);
  for (const std::size_t segments : {4U, 410U}) {
    for (std::size_t i = 3; i < segments; ++i) {
      ASSERT_TRUE(
          files_.put("/a/" + *segment_name(i), files_.get("/a/seg_0000000000.jss").value()));
    }
    ASSERT_TRUE(Archive::open(counted, "/a").value()->pin());
    EXPECT_EQ(counted.take_count(), segments * 2 * k_header_bytes);
  }
}

TEST_F(JssPinned, ASkippedSegmentCostsItsIndexUnlessThatContradictsTheHeader) {
  update_all(20'000);
  varve::test::CountingFileSystem counted(files_);
  ScanRequest request;
  request.predicate.seq_last = 1;
  EXPECT_EQ(scan_lines(*format().open(counted, "/a", {}).value(), request).lines.size(), 1U);
  EXPECT_LT(counted.take_count(), 30'000U);

  const std::string path = "/a/seg_0000000003.jss";
  base::Bytes bytes = files_.get(path).value();
  const std::size_t max_seq = base::as_text(bytes).rfind(std::string("\x2f\x4e\0\0\0\0", 6), 255);
  bytes.at(max_seq + 1) ^= std::byte{0x40};
  ASSERT_EQ(load_header(bytes.data()).max_seq, 20'015U - 0x4000);
  ASSERT_TRUE(files_.put(path, bytes));
  request.predicate.seq_first = request.predicate.seq_last = 20'000;
  const Scanned scanned = scan_lines(*view(), request);
  EXPECT_EQ(scanned.lines.size(), 1U);
  EXPECT_EQ(scanned.summary.verdict, Verdict::damaged);
}

}  // namespace
}  // namespace varve::jss::test
