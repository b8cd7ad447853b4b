// SPDX-License-Identifier: MIT OR Apache-2.0
// How the rest of the recorder treats the rows that a listing has appended.
#include <gmock/gmock.h>

#include "record/feed_position.hpp"
#include "record/history_diff.hpp"
#include "tests/record/simulated_network.hpp"

namespace varve::serve::test {
namespace {

class ListedRows : public testing::Test, protected SimulatedNetwork {
 protected:
  ListedRows() : SimulatedNetwork(1) {
    options_.threads = 1;
    options_.notify = [](const std::string&) {};
    archive_ = RecordedArchive::open(*this, "/recorded", options_, counters_).value();
    EXPECT_TRUE(archive_->resume() && filter_.load());
    position_.emplace(*archive_, filter_, options_, counters_, [] { return false; });
    EXPECT_TRUE(position_->load("host"));
    position_->begin_attempt("host");
  }

  jss::Event change(jss::Kind kind, std::string_view rev) {
    jss::Event row;
    row.seq = ++seq_;
    row.witnessed_at = now();
    row.kind = static_cast<std::uint8_t>(kind);
    row.did = "did:plc:ada";
    row.collection = "org.example.note";
    row.rkey = "k";
    row.rev = rev;
    row.payload = base::as_bytes(std::string_view(kind == jss::Kind::remove ? "" : "\xA0"));
    return row;
  }

  // A listing deletes the record at revision 9, and a lagging stream then creates it.
  void list_and_lag() {
    ASSERT_TRUE(position_->append_listed(std::array{change(jss::Kind::remove, "9")}));
    ASSERT_TRUE(position_->offer(change(jss::Kind::create, "5")) && position_->commit());
  }

  std::size_t refetched_rows(const jss::Event& fetched) {
    HistoryDiff::Terms terms{HistoryScope::of({}), counters_.last_seq, {}, true, true};
    terms.listed = position_->note().listed;
    HistoryDiff diff(*archive_, terms);
    EXPECT_TRUE(diff.add_fetched(fetched) && diff.compare({}, [] { return false; }));
    return diff.changes.next().value().size();
  }

  RecordOptions options_;
  RecordCounters counters_;
  FeedFilter filter_{*this, options_};
  std::unique_ptr<RecordedArchive> archive_;
  std::optional<FeedPosition> position_;
  std::uint64_t seq_ = 0;
};

TEST_F(ListedRows, SupersedeNoEventOfARewindHoweverManyTheyAre) {
  for (int listing = 0; listing < 270; ++listing) {
    list_and_lag();
  }
  const jss::RecordNote stored = archive_->note().value();
  AccountLedger ledger(*archive_, stored, options_, [] { return false; });
  ASSERT_TRUE(ledger.cover_since(0));
  const jss::Event correction = change(jss::Kind::remove, "7");
  const auto facts =
      ledger.facts_of(correction, RowMark::of(correction), AccountLedger::Search::never);
  EXPECT_EQ(apply_account_rule(facts.value()), Ruling::store);

  clock.advance_ns(7 * k_day * 1000);
  list_and_lag();
  list_and_lag();
  EXPECT_EQ(archive_->note().value().listed.size(), 256U);
}

TEST_F(ListedRows, OutrankARefetchOnlyUntilTheStreamChangesTheirRecord) {
  list_and_lag();
  EXPECT_EQ(refetched_rows(change(jss::Kind::remove, "7")), 1U);
  ASSERT_TRUE(position_->append_listed(std::array{change(jss::Kind::remove, "9")}));
  EXPECT_EQ(refetched_rows(change(jss::Kind::update, "6")), 0U);
}

}  // namespace
}  // namespace varve::serve::test
