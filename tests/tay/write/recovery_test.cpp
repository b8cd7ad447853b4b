// SPDX-License-Identifier: MIT OR Apache-2.0
// Recovery and activation build on nothing that they could not see whole: budgets, deadlines,
// failing calls, and a store that changes under their eyes.
#include <functional>

#include "tests/tay/stores.hpp"
#include "varve/tay.hpp"

namespace varve::tay::test {
namespace {

class Recovery : public ::testing::Test {
 protected:
  // Two jobs, whose records are read in more than one piece.
  void SetUp() override {
    JobStoreOptions options;
    options.format_version = 1;
    options.environment = &environment;
    auto store = JobStore::create(files, k_root, options);
    ASSERT_TRUE(store) << store.error().text();
    JobDefinition job;
    job.worker_key = "mail.send";
    job.args_json = R"({"text":")" + std::string(200'000, 'x') + "\"}";
    for (const int id : {1, 2}) {
      ASSERT_TRUE((*store)->insert({static_cast<std::byte>(id)}, job));
    }
    store->reset();
    ASSERT_TRUE(files.put(k_notes, base::as_bytes("not the store's")));
  }
  // Calls `change` right before the first segment is read.
  void while_reading(std::function<void()> change) {
    changed_ = false;
    files.set_hook([this, change](const io::Call& call) {
      if (!changed_ && call.kind == io::CallKind::read && call.path == segment_path(1)) {
        changed_ = true;
        change();
      }
    });
  }

  static constexpr const char* k_notes = "/data/store/notes.txt";
  io::SimulatedFileSystem files;
  io::FixedEnvironment environment;

 private:
  bool changed_ = false;
};

TEST_F(Recovery, TakesNoBudgetThatNothingFits) {
  const std::function<void(Budgets&)> wrong[] = {
      [](Budgets& budgets) { budgets.payload_bytes = k_max_payload_bytes + 1; },
      [](Budgets& budgets) { budgets.event.depth = 0; },
      [](Budgets& budgets) { budgets.event.nodes = 0; },
  };
  for (const auto& change : wrong) {
    RecoveryOptions options;
    change(options.budgets);
    const auto candidate = recover(files, k_root, options);
    ASSERT_FALSE(candidate);
    EXPECT_EQ(candidate.error().kind, RefusalKind::argument);
    EXPECT_EQ(candidate.error().word, "budgets");
  }
}

TEST_F(Recovery, AStoreWithoutItsSegmentsIsNotBegunAnew) {
  ASSERT_TRUE(files.erase(std::string(k_root) + "/segments"));
  const std::uint64_t before = files.hash();
  const auto candidate = recover_at(files, &environment);
  ASSERT_FALSE(candidate);
  EXPECT_EQ(candidate.error().word, "missing_history");
  EXPECT_EQ(files.hash(), before);
}

TEST_F(Recovery, EndsAtItsDeadline) {
  while_reading([this] { environment.advance_ns(901'000'000'000); });
  const auto candidate = recover_at(files, &environment);
  ASSERT_FALSE(candidate);
  EXPECT_EQ(candidate.error().kind, RefusalKind::resource_limit);
  EXPECT_EQ(candidate.error().word, "deadline");
}

// Whatever call fails: a refusal, and a store as it was.
TEST_F(Recovery, AFailingCallIsARefusal) {
  const std::uint64_t before = files.hash();
  std::uint64_t call = 0;
  for (bool met = true; met; ++call) {
    files.set_fault(io::Fault{call, io::FaultKind::io_error});
    const auto candidate = recover_at(files, &environment);
    met = files.faults_met() != 0;
    files.set_fault(std::nullopt);
    EXPECT_EQ(candidate.has_value(), !met) << "call " << call;
    EXPECT_EQ(files.hash(), before);
  }
  EXPECT_GT(call, 20U);
}

TEST_F(Recovery, RefusesARootThatChangesWhileItReads) {
  const std::function<void()> changes[] = {
      [this] { ASSERT_TRUE(files.set_size(k_notes, 3)); },
      [this] {
        ASSERT_TRUE(files.erase(k_notes));
        ASSERT_TRUE(files.put(std::string(k_notes) + "~", {}));
      },
  };
  for (const auto& change : changes) {
    while_reading(change);
    const auto candidate = recover_at(files, &environment);
    files.set_hook(nullptr);
    ASSERT_FALSE(candidate);
    EXPECT_EQ(candidate.error().word, "changed_listing");
  }
}

// Activation compares all that recovery saw with what it sees itself.
TEST_F(Recovery, ActivationNeedsEachFactAsItWas) {
  const auto candidate = recover_at(files, &environment);
  ASSERT_TRUE(candidate);
  const PhysicalFacts& seen = candidate->facts;
  EXPECT_FALSE(compare_facts(seen, seen));
  const std::pair<const char*, std::function<void(PhysicalFacts&)>> changes[] = {
      {"the store's id", [](PhysicalFacts& now) { now.store_id[0] ^= std::byte{1}; }},
      {"the next sequence", [](PhysicalFacts& now) { ++now.totals.next_sequence; }},
      {"a segment more", [](PhysicalFacts& now) { now.segments.push_back(now.segments[0]); }},
      {"a segment's id", [](PhysicalFacts& now) { ++now.segments[0].id; }},
      {"its footer", [](PhysicalFacts& now) { now.segments[0].sealed = true; }},
      {"its records", [](PhysicalFacts& now) { ++now.segments[0].records; }},
      {"its last record", [](PhysicalFacts& now) { ++now.segments[0].last_sequence; }},
      {"its checksum", [](PhysicalFacts& now) { ++now.segments[0].crc; }},
      {"its size", [](PhysicalFacts& now) { ++now.segments[0].identity.size_bytes; }},
      {"its beginning", [](PhysicalFacts& now) { ++now.segments[0].header->first_sequence; }},
      {"its file", [](PhysicalFacts& now) { ++now.segments[0].identity.inode; }},
      {"a name", [](PhysicalFacts& now) { now.listing.root[0].name += '~'; }},
      {"a file beside", [](PhysicalFacts& now) { ++now.listing.root[0].identity.inode; }},
      {"its size", [](PhysicalFacts& now) { ++now.listing.root[0].identity.size_bytes; }},
      {"its names", [](PhysicalFacts& now) { ++now.listing.root[0].identity.links; }},
      {"a stage", [](PhysicalFacts& now) { now.listing.segments[0].name += '~'; }},
  };
  for (const auto& [what, change] : changes) {
    PhysicalFacts now = seen;
    change(now);
    const auto refusal = compare_facts(seen, now);
    ASSERT_TRUE(refusal) << what;
    EXPECT_EQ(refusal->kind, RefusalKind::changed_view) << what;
  }
}

// No store can grow that old, so the facts are made up.
TEST(RecoveredFacts, ALogEndsWithTheLastSequenceOrTheLastSegment) {
  PhysicalFacts facts;
  facts.segments.resize(1);
  facts.segments[0].id = k_u64_max;
  EXPECT_FALSE(facts.exhausted()) << "the last segment takes records until it is full";
  facts.segments[0].sealed = true;
  EXPECT_TRUE(facts.exhausted());
  facts.segments[0].id = 1;
  EXPECT_FALSE(facts.exhausted());
  facts.totals.next_sequence = 0;
  EXPECT_TRUE(facts.exhausted());
}

}  // namespace
}  // namespace varve::tay::test
