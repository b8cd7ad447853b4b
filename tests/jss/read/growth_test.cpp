// SPDX-License-Identifier: MIT OR Apache-2.0
// A follower keeps its view while rows are only appended: what that costs, and what it must notice.
#include <chrono>
#include <functional>
#include <numeric>

#include "jss/read/gap_notes.hpp"
#include "model/typed_tables.hpp"
#include "store/follow.hpp"
#include "tests/jss/crash_support.hpp"
#include "tests/sim/call_count.hpp"
#include "tests/sim/fixed_environment.hpp"

namespace varve::jss::test {
namespace {

using model::ViewGrowth;
using varve::test::CallCount;

// An archive with four rows per sealed segment, and a writer that has appended one more row.
struct GrowingArchive {
  explicit GrowingArchive(std::uint64_t sealed, io::Environment* clock = nullptr)
      : files({.environment = clock, .record = false}) {
    EXPECT_TRUE(Writer::create(files, path));
    writer = Writer::open(files, path, crash_options()).value();
    for (; sealed != 0; --sealed) {
      add_sealed(4);
    }
    append(1);
  }
  void append(std::uint64_t rows) {
    EXPECT_TRUE(append_until(*writer, writer->next_seq() - 1 + rows) && writer->flush());
  }
  void add_sealed(std::uint64_t rows) {
    append(rows);
    EXPECT_TRUE(writer->seal());
  }
  std::string segment(std::uint64_t number) const { return path + '/' + *segment_name(number); }
  std::unique_ptr<StoreView> view() { return format().open(files, path, {}).value(); }
  void overwrite(const std::string& file) {
    const auto bytes = files.get(file).value();
    EXPECT_TRUE(files.open_file(file, io::OpenMode::read_write).value()->write_at(bytes, 0));
  }
  void list_gap() {
    const model::Gap gap{
        .first = 2, .last = 3, .cause = "a test", .state = model::Gap::State::accepted};
    EXPECT_TRUE(record_gap(*files.open_directory(path).value(), gap, *segment_name(0)));
  }

  const std::string path = "/growing";
  io::SimulatedFileSystem files;
  std::unique_ptr<Writer> writer;
};

// Follows an archive, and runs one step between two polls.
class SteppedFollower final : public store::FollowOutput {
 public:
  using Step = std::function<void()>;
  SteppedFollower(GrowingArchive& archive, std::vector<Step> steps)
      : archive_(archive), steps_(std::move(steps)) {}

  Result<Verdict> run(OpenOptions options = {}) {
    store::FollowRequest request;
    request.path = archive_.path;
    request.open = std::move(options);
    request.scan.threads = 1;
    FindingList findings;
    return store::follow(format(), archive_.files, request, *this, findings);
  }

  std::vector<std::uint64_t> seqs;
  std::vector<CallCount> polls;

 private:
  Result<bool> write(std::string_view line) override {
    seqs.push_back(std::stoull(std::string(line.substr(line.find("\"seq\":") + 6))));
    return true;
  }
  bool flush() override { return true; }
  void interrupted(const model::Continuity& how) override { ADD_FAILURE() << how.text(); }
  bool wait(std::chrono::milliseconds) override {
    polls.push_back(CallCount::of(archive_.files));
    if (polls.size() > steps_.size()) {
      return false;
    }
    steps_[polls.size() - 1]();
    archive_.files.set_trace(true);
    return true;
  }

  GrowingArchive& archive_;
  std::vector<Step> steps_;
};

TEST(JssGrowth, AnEventAndAnIdlePollCostTheSameAtAnyAge) {
  const auto polls = [](std::uint64_t sealed, const OpenOptions& options) {
    GrowingArchive archive(sealed);
    archive.list_gap();
    const auto event = [&] { archive.append(1); };
    SteppedFollower follower(archive, {event, event, [] {}});
    EXPECT_TRUE(follower.run(options));
    return follower.polls;
  };
  OpenOptions table;
  table.options[model::k_table_option] = "posts_log";
  for (const OpenOptions& options : {OpenOptions(), table}) {
    // Of the same digits and kinds: the rows 21 to 23, and 81 to 83.
    const std::vector<CallCount> young = polls(5, options);
    EXPECT_EQ(young, polls(20, options));
    ASSERT_EQ(young.size(), 4U);
    EXPECT_EQ(young[2].listings, 0U);
    EXPECT_LT(young[3].calls, young[2].calls);
  }
}

TEST(JssGrowth, AFollowerGetsEachRowAcrossSealsAndCompactions) {
  GrowingArchive archive(3);
  const auto event = [&] { archive.append(1); };
  SteppedFollower follower(
      archive, {event, [&] { archive.add_sealed(2); }, [] {}, event, event,
                [&] { EXPECT_TRUE(compact(archive.files, archive.path, {.threads = 1})); }, event});
  EXPECT_EQ(follower.run().value(), Verdict::clean);
  std::vector<std::uint64_t> all(19);
  std::iota(all.begin(), all.end(), 1);
  EXPECT_EQ(follower.seqs, all);
}

TEST(JssGrowth, AFollowerStopsBeforeASegmentThatWasRemovedUnread) {
  GrowingArchive archive(3);
  const auto lose_one = [&] {
    archive.add_sealed(1);
    archive.add_sealed(4);
    archive.append(1);
    EXPECT_TRUE(archive.files.erase(archive.segment(4)));
  };
  SteppedFollower follower(archive, {[&] { archive.append(1); }, lose_one});
  EXPECT_EQ(follower.run().error().reason, model::k_hole_reason);
  EXPECT_EQ(follower.seqs.back(), 15U);
}

TEST(JssGrowth, AFollowerNoticesALogThatWentBackAndGrewInPlace) {
  GrowingArchive archive(3);
  const std::uint64_t size = archive.files.identity_of(archive.segment(3))->size_bytes;
  const auto go_back = [&] {
    archive.writer.reset();
    EXPECT_TRUE(archive.files.set_size(archive.segment(3), size));
    archive.writer = Writer::open(archive.files, archive.path, crash_options()).value();
    Row other = crash_row(14);
    other.rkey = "other";
    EXPECT_TRUE(archive.writer->append(other.event()));
    archive.append(3);
  };
  SteppedFollower follower(archive, {[&] { archive.append(1); }, go_back});
  EXPECT_EQ(follower.run().error().reason, model::k_went_back_reason);
  EXPECT_EQ(follower.seqs.back(), 14U);
}

TEST(JssGrowth, EveryChangeButAnAppendOutdatesAView) {
  using Change = std::function<void(GrowingArchive&)>;
  const std::map<std::string, Change> changes{
      {"seal", [](GrowingArchive& a) { EXPECT_TRUE(a.writer->seal()); }},
      {"removal", [](GrowingArchive& a) { EXPECT_TRUE(a.files.erase(a.segment(2))); }},
      {"compaction", [](GrowingArchive& a) { EXPECT_TRUE(compact(a.files, a.path, {})); }},
      {"gap", [](GrowingArchive& a) { a.list_gap(); }},
      {"cut", [](GrowingArchive& a) { EXPECT_TRUE(a.files.set_size(a.segment(5), 300)); }},
      {"copy onto the first", [](GrowingArchive& a) { a.overwrite(a.segment(0)); }},
      {"copy onto the last sealed", [](GrowingArchive& a) { a.overwrite(a.segment(4)); }},
      {"another directory", [](GrowingArchive& a) {
         const auto root = a.files.open_directory("/").value();
         EXPECT_TRUE(root->rename("growing", *root, "old"));
         EXPECT_TRUE(Writer::create(a.files, a.path));
       }}};
  for (const auto& [name, change] : changes) {
    GrowingArchive archive(5);
    const auto view = archive.view();
    archive.append(1);
    EXPECT_EQ(model::grow(*view), ViewGrowth::appended);
    EXPECT_EQ(model::grow(*view), ViewGrowth::none);
    EXPECT_EQ(scan_lines(*view).lines.size(), 22U);
    change(archive);
    EXPECT_EQ(model::grow(*view), ViewGrowth::outdated) << name;
  }
}

TEST(JssGrowth, NewRowsAndGapsShowWhereTimesNeverChange) {
  io::FixedEnvironment stopped;
  GrowingArchive archive(2, &stopped);
  auto view = archive.view();
  archive.append(1);
  EXPECT_EQ(model::grow(*view), ViewGrowth::appended);
  archive.list_gap();
  EXPECT_EQ(model::grow(*view), ViewGrowth::outdated);

  ASSERT_TRUE(archive.writer->seal() && archive.writer->close());
  std::ignore = archive.files.erase(archive.segment(3));
  view = archive.view();
  archive.writer = Writer::open(archive.files, archive.path, crash_options()).value();
  archive.append(1);
  EXPECT_EQ(model::grow(*view), ViewGrowth::outdated);
}

// A later change could leave such a time as it is.
TEST(JssGrowth, AListingIsNotKeptUntilTheDirectorysTimeHasPassed) {
  constexpr std::int64_t k_hour_ns = std::chrono::nanoseconds(std::chrono::hours(1)).count();
  io::FixedEnvironment ahead(io::system_environment().now_ns() + k_hour_ns);
  GrowingArchive archive(2, &ahead);
  const auto view = archive.view();
  archive.files.set_trace(true);
  EXPECT_EQ(model::grow(*view), ViewGrowth::appended);
  EXPECT_EQ(model::grow(*view), ViewGrowth::appended);
  EXPECT_EQ(CallCount::of(archive.files).listings, 2U);
}

TEST(JssGrowth, ANoteCostsOneListingAndOpensNoSealedSegment) {
  const auto cost = [](std::uint64_t sealed) {
    GrowingArchive archive(sealed);
    const auto view = archive.view();
    EXPECT_TRUE(archive.files.put(archive.path + "/varve-record.json", base::as_bytes("{}")));
    archive.files.set_trace(true);
    EXPECT_EQ(model::grow(*view), ViewGrowth::appended);
    EXPECT_EQ(model::grow(*view), ViewGrowth::none);
    const CallCount calls = CallCount::of(archive.files);
    EXPECT_TRUE(archive.files.put(archive.segment(1) + ".old", base::as_bytes("x")));
    EXPECT_EQ(model::grow(*view), ViewGrowth::outdated);
    return calls;
  };
  EXPECT_EQ(cost(3).listings, 1U);
  EXPECT_EQ(cost(3), cost(12));
}

}  // namespace
}  // namespace varve::jss::test
