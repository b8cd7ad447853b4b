// SPDX-License-Identifier: MIT OR Apache-2.0
// `salvage` of Tay stores: what it refuses, failing calls, and stores of unusual size.
#include <functional>

#include "tay/commands/view.hpp"
#include "tests/damage/salvage_checks.hpp"
#include "tests/exhaustive/sight.hpp"
#include "tests/tay/stores.hpp"
#include "tests/tay/v2_stores.hpp"
#include "varve/tay.hpp"

namespace varve::tay::test {
namespace {

constexpr const char* k_source = "/store";
const std::string k_source_segment = "/store/segments/" + segment_name(1);

class Salvage : public ::testing::Test {
 protected:
  // A store of `jobs` jobs, each with so many bytes of arguments.
  void make(int jobs, std::size_t args_bytes) {
    JobStoreOptions options = plain_options();
    options.insertion.payload_bytes = k_max_payload_bytes;
    options.insertion.args_bytes = k_max_payload_bytes;
    auto store = JobStore::create(files, k_source, options);
    ASSERT_TRUE(store) << store.error().text();
    JobDefinition job;
    job.worker_key = "mail.send";
    job.args_json = R"({"text":")" + std::string(args_bytes, 'x') + "\"}";
    for (int id = 1; id <= jobs; ++id) {
      const auto inserted = (*store)->insert({static_cast<std::byte>(id)}, job);
      ASSERT_TRUE(inserted) << inserted.error().text();
    }
  }
  JobStoreOptions plain_options() {
    JobStoreOptions options;
    options.format_version = 1;
    options.environment = &environment;
    return options;
  }
  Result<SalvageReport> salvage(const std::string& target, const OptionMap& format_options = {}) {
    SalvageRequest request;
    request.environment = &environment;
    request.threads = 1;
    request.target = target;
    request.options = format_options;
    FindingList findings;
    return format().salvage(files, k_source, request, findings);
  }

  io::SimulatedFileSystem files{{nullptr, false}};
  io::FixedEnvironment environment;
};

TEST_F(Salvage, TheNewStoresSegmentsAreOfALegalSize) {
  make(1, 10);
  for (const char* target : {"16777351", "1073741825"}) {
    const auto report = salvage("", {{"rotation-target", target}});
    ASSERT_FALSE(report) << target;
    EXPECT_EQ(report.error().code, ErrorCode::invalid_argument);
    EXPECT_EQ(report.error().reason, "rotation-target");
  }
  EXPECT_TRUE(salvage("", {{"rotation-target", "16777352"}}));
}

// A copy made of hard links leaves two names to each file.
TEST_F(Salvage, AStoreWithHardLinksIsKeptWhole) {
  make(3, 10);
  for (const std::string& file :
       {std::string("STORE"), std::string(".tay-owner.lock"), "segments/" + segment_name(1)}) {
    ASSERT_TRUE(files.add_hard_link("/copy-of-" + std::to_string(file.size()),
                                    std::string(k_source) + '/' + file));
  }
  const varve::test::Sight sight = varve::test::look_at(format(), files, k_source);
  EXPECT_EQ(sight.code, "hard_link");
  EXPECT_EQ(sight.log.size(), 3U);
  const auto report = salvage("/new");
  ASSERT_TRUE(report) << report.error().text();
  EXPECT_EQ(report->kept.records, 3U);
  EXPECT_EQ(report->missing_bytes(), 0U);
}

TEST_F(Salvage, TheSegmentsDecideWhereStoreIsOfAnother) {
  make(3, 10);
  Bytes marker;
  encode_store({std::byte{9}}, marker);
  ASSERT_TRUE(files.put("/store/STORE", marker));
  const auto report = salvage("/new");
  ASSERT_TRUE(report) << report.error().text();
  EXPECT_EQ(report->kept.records, 3U);
  EXPECT_EQ(varve::test::look_at(format(), files, "/new").verdict, Verdict::clean);
}

// Segments of several stores, none of them STORE's: whose history this is, nobody can say.
TEST_F(Salvage, NothingIsGuessedWhereTheSegmentsDisagree) {
  make(3, 10);
  Bytes other;
  encode_header({2, 4, {std::byte{8}}}, other);
  ASSERT_TRUE(files.put("/store/segments/" + segment_name(2), other));
  ASSERT_TRUE(files.put("/store/segments/" + segment_name(3), Bytes(k_header_bytes)));
  SegmentHeader first;
  ASSERT_FALSE(decode_header(files.get(k_source_segment).value(), first));
  Bytes ours;
  encode_header({4, 4, first.store_id}, ours);
  ASSERT_TRUE(files.put("/store/segments/" + segment_name(4), ours));
  Bytes marker;
  encode_store({std::byte{9}}, marker);
  ASSERT_TRUE(files.put("/store/STORE", marker));
  const auto report = salvage("");
  ASSERT_TRUE(report) << report.error().text();
  EXPECT_EQ(report->kept.records, 0U);
  EXPECT_EQ(report->set_aside.records, 3U);
  // Without STORE the first segment decides, as for every reader.
  ASSERT_TRUE(files.put("/store/STORE", Bytes(5)));
  const auto without = salvage("");
  ASSERT_TRUE(without) << without.error().text();
  EXPECT_EQ(without->kept.records, 3U);
  EXPECT_EQ(without->set_aside.records, 0U);
}

// Sequences that happen to fit again do not make an event's revision the right one.
TEST_F(Salvage, RenumberedEventsFitTheNewLog) {
  make(5, 10);
  {
    auto store = JobStore::open(files, k_source, plain_options());
    ASSERT_TRUE(store) << store.error().text();
    ASSERT_TRUE((*store)->cancel({std::byte{4}}));
  }
  std::vector<PlainRecord> records = records_of(files.get(k_source_segment).value());
  ASSERT_EQ(records.size(), 6U);
  std::swap(records[1], records[3]);
  Bytes bytes = files.get(k_source_segment).value();
  bytes.resize(k_header_bytes);
  for (const PlainRecord& record : records) {
    ASSERT_FALSE(encode_record(record.type, record.schema, record.sequence, record.payload, bytes));
  }
  ASSERT_TRUE(files.put(k_source_segment, bytes));
  const auto report = salvage("/new", {{"renumber", "1"}});
  ASSERT_TRUE(report) << report.error().text();
  EXPECT_EQ(report->kept.records, 6U);
  EXPECT_EQ(varve::test::look_at(format(), files, "/new").verdict, Verdict::clean);
}

// Three jobs and the end of the first, each in a segment of its own.
class SalvageSegments : public Salvage {
 protected:
  void SetUp() override {
    auto store = JobStore::create(files, k_source, plain_options());
    ASSERT_TRUE(store) << store.error().text();
    JobDefinition job;
    job.worker_key = "w";
    for (std::uint8_t id = 1; id <= 3; ++id) {
      ASSERT_TRUE((*store)->insert({std::byte{id}}, job));
      ASSERT_TRUE((*store)->seal());
    }
    ASSERT_TRUE((*store)->cancel({std::byte{1}}));
  }
  static std::string path(std::uint64_t id) { return "/store/segments/" + segment_name(id); }
  Bytes segment(std::uint64_t id) { return files.get(path(id)).value(); }
  void expect_kept(std::uint64_t kept, std::uint64_t set_aside) {
    for (const OptionMap& options : {OptionMap(), OptionMap{{"renumber", "1"}}}) {
      const auto report = salvage("", options);
      ASSERT_TRUE(report) << report.error().text();
      EXPECT_EQ(report->kept.records, kept);
      EXPECT_EQ(report->set_aside.records, set_aside);
    }
  }
};

TEST_F(SalvageSegments, UnderEachOthersNamesAreKept) {
  const Bytes first = segment(1);
  ASSERT_TRUE(files.put(path(1), segment(4)));
  ASSERT_TRUE(files.put(path(4), first));
  expect_kept(4, 0);
}

TEST_F(SalvageSegments, ACopyOfOneHidesNoOther) {
  ASSERT_TRUE(files.put(path(5), segment(4)));
  ASSERT_TRUE(files.put(path(4), segment(3)));
  ASSERT_TRUE(files.put(path(3), segment(1)));
  expect_kept(4, 1);
}

TEST_F(SalvageSegments, OneOfAnotherStoreHidesNoOther) {
  ASSERT_TRUE(files.put(path(5), segment(2)));
  Bytes other;
  encode_header({2, 2, {std::byte{8}}}, other);
  const Bytes ours = segment(2);
  other.insert(other.end(), ours.begin() + k_header_bytes, ours.end() - k_footer_bytes);
  ASSERT_TRUE(files.put(path(2), other));
  expect_kept(4, 1);
}

// More records than wait in memory before they are written.
TEST_F(Salvage, LargeRecordsAreWrittenAsTheyCome) {
  make(3, 9 << 20);
  const auto report = salvage("/new");
  ASSERT_TRUE(report) << report.error().text();
  EXPECT_EQ(report->kept.records, 3U);
  EXPECT_EQ(report->missing_bytes(), 0U);
  const auto records = [this](const std::string& root) {
    const Bytes bytes = files.get(root + "/segments/" + segment_name(1)).value();
    return base::xxh3_64(ByteSpan(bytes).subspan(k_header_bytes));
  };
  EXPECT_EQ(records("/new"), records(k_source));
}

// Reads too: the source is as it was, and there is a whole new store or none.
TEST_F(Salvage, AnyCallMayFail) {
  make(2, 10);
  files.settle();
  EXPECT_GT(varve::test::salvage_under_each_failing_call(format(), files.image(), 2), 100U);
}

// The new store is read back before it gets its name.
TEST_F(Salvage, ANewStoreThatLacksARecordIsNotPublished) {
  make(2, 10);
  const Bytes source = files.get(k_source_segment).value();
  const std::uint64_t last = k_record_frame_bytes + records_of(source).back().payload.size();
  bool cut = false;
  files.set_hook([&](const io::Call& call) {
    if (cut || call.kind != io::CallKind::lock || !call.path.ends_with(k_lock_name)) {
      return;
    }
    const std::string root = call.path.substr(0, call.path.size() - k_lock_name.size());
    const auto segment = files.get(root + "segments/" + segment_name(1));
    if (segment && segment->size() == source.size()) {
      cut = true;
      ASSERT_TRUE(files.set_size(root + "segments/" + segment_name(1), source.size() - last));
    }
  });
  const auto report = salvage("/new");
  files.set_hook(nullptr);
  ASSERT_TRUE(cut);
  ASSERT_FALSE(report);
  EXPECT_EQ(report.error().reason, "salvage_check");
  EXPECT_FALSE(files.identity_of("/new"));
}

// Reasons are remembered for so many places only; behind them a gap is told without its own.
TEST_F(Salvage, AStoreWithMoreFaultsThanAreRemembered) {
  make(1, 10);
  constexpr std::uint64_t k_remembered = 100'000;
  Bytes bytes = files.get(k_source_segment).value();
  std::uint64_t sequence = 2;
  const auto add = [&](bool hurt) {
    ASSERT_FALSE(encode_record(1, 1, sequence++, {}, bytes));
    bytes.back() ^= std::byte{hurt};
  };
  for (std::uint64_t i = 0; i < k_remembered; ++i) {
    add(true);
  }
  add(false);
  add(true);
  add(false);
  ASSERT_TRUE(files.put(k_source_segment, bytes));
  const auto report = salvage("");
  ASSERT_TRUE(report) << report.error().text();
  EXPECT_EQ(report->kept.records, 1U);
  EXPECT_EQ(report->set_aside.records, 2U);
  EXPECT_EQ(report->lost.records, k_remembered + 1);
  std::vector<std::string> reasons;
  for (const SalvageRange& range : report->ranges) {
    if (range.fate == Fate::lost) {
      reasons.push_back(range.reason);
    }
  }
  EXPECT_EQ(reasons, (std::vector<std::string>{"record_checksum", "not_understood"}));
}

}  // namespace
}  // namespace varve::tay::test
