// SPDX-License-Identifier: MIT OR Apache-2.0
// How the rest of the recorder treats the rows that a listing has appended.
#include <gmock/gmock.h>

#include "record/accounts/account_history.hpp"
#include "record/history/history_diff.hpp"
#include "record/stream/feed_position.hpp"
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

TEST_F(ListedRows, AnEndlessListingLeavesScratchSpaceForOthers) {
  constexpr std::uint64_t k_limit_bytes = 64 << 10;
  jss::BlockBuilder page;
  ASSERT_FALSE(page.append(change(jss::Kind::create_resync, "5")));
  BlockSpool spool(*archive_, k_limit_bytes);
  std::vector<SpooledBlock> blocks;
  const auto list_until_refused = [&] {
    std::uint64_t held_bytes = 0;
    while (held_bytes <= k_limit_bytes) {
      const auto block = spool.write(page, held_bytes);
      if (!block) {
        EXPECT_EQ(block.error().reason, k_scratch_space_reason);
        break;
      }
      held_bytes += blocks.emplace_back(*block).size_bytes;
    }
    return held_bytes;
  };
  const std::uint64_t first_bytes = list_until_refused();
  EXPECT_GT(first_bytes, k_limit_bytes / 3);
  std::uint64_t total_bytes = first_bytes + list_until_refused();
  EXPECT_GT(total_bytes - first_bytes, k_limit_bytes / 5);
  for (int listing = 0; listing < 20; ++listing) {
    total_bytes += list_until_refused();
  }
  EXPECT_LE(total_bytes, k_limit_bytes);
  blocks.clear();
  EXPECT_EQ(list_until_refused(), first_bytes);
}

TEST_F(ListedRows, AFailedScratchWriteFailsNoOtherListing) {
  jss::BlockBuilder page;
  ASSERT_FALSE(page.append(change(jss::Kind::create_resync, "5")));
  BlockSpool spool(*archive_, std::nullopt);
  const SpooledBlock earlier = spool.write(page).value();
  disk.limit_space(0);
  for (int count = 0; spool.write(page); ++count) {
    ASSERT_LT(count, 1000);
  }
  disk.limit_space(std::nullopt);
  const auto later = spool.write(page);
  ASSERT_TRUE(later) << later.error().text();
  SpoolReader reader;
  EXPECT_EQ(reader.read(earlier).value().at(0).rev, "5");
  EXPECT_EQ(reader.read(*later).value().at(0).rev, "5");
}

// A reader that has one record, which it got at `witnessed_us`.
class ReaderOfOneRecord final : public RepairOrders {
 public:
  bool has_order() override { return false; }
  RepairOrder take_order() override { return {}; }
  void finish_order(const RepairResult& /*result*/) override {}
  Result<std::vector<std::string>> stored_accounts(const serve::NameSet& /*collections*/,
                                                   const std::function<bool()>& /*stop*/) override {
    return std::vector<std::string>{"did:plc:ada"};
  }
  Result<std::vector<ReadAccount>> read_accounts(const std::vector<std::string>& /*dids*/,
                                                 const std::function<bool()>& /*stop*/) override {
    return {};
  }
  Result<void> records_before(const AccountTimes& cuts, const UriVisitor& visit,
                              const std::function<bool()>& /*stop*/) override {
    if (witnessed_us >= cuts.at("did:plc:ada")) {
      return {};
    }
    return visit({"at://did:plc:ada/org.example.note/missed"});
  }

  std::int64_t witnessed_us = 0;
};

TEST_F(ListedRows, EndAReadersRecordThatExpiresDuringTheComparison) {
  jss::Event record = change(jss::Kind::create, "5");
  record.rkey = "missed";
  ASSERT_TRUE(position_->offer(record) && position_->commit());

  ReaderOfOneRecord reader;
  const auto fold_empty_resync = [&](std::string_view rev, bool is_listing) {
    HistoryDiff::Terms terms{HistoryScope::of({}), counters_.last_seq, {}};
    terms.is_listing = is_listing;
    terms.is_partial = terms.adds_deletes = !is_listing;
    terms.unread = {{0, 1}};
    terms.reader = &reader;
    auto diff = std::make_unique<HistoryDiff>(*archive_, terms);
    EXPECT_TRUE(diff->add_fetched(change(jss::Kind::sync, rev)));
    EXPECT_TRUE(diff->fold_recorded([] { return false; }));
    return diff;
  };
  const auto deleted_keys = [](HistoryDiff& diff) {
    EXPECT_TRUE(diff.compare({}, [] { return false; }));
    const auto rows = diff.changes.next().value();
    std::string keys;
    for (const jss::Event& row : rows) {
      keys += is_kind(row.kind, jss::Kind::remove) ? row.rkey : "?";
    }
    return keys;
  };
  EXPECT_EQ(deleted_keys(*fold_empty_resync("7", true)), "missed");  // only once
  const auto listing = fold_empty_resync("7", true);
  const auto refetch = fold_empty_resync("7", false);
  const auto older_listing = fold_empty_resync("4", true);
  const auto older_refetch = fold_empty_resync("4", false);

  options_.keep.age = std::chrono::hours(1);
  for (int round = 0; round < 4; ++round) {
    clock.advance_ns(2 * k_day * 1000);
    ASSERT_TRUE(archive_->append(std::array{change(jss::Kind::create, "8")}));
    counters_.state = RecordState::live;
    ASSERT_TRUE(archive_->maintain());
    archive_->finish_retention();
  }
  ASSERT_GT(archive_->marks({}, 1, false).value().at(0).seq, listing->terms.last_seq);
  EXPECT_EQ(deleted_keys(*listing), "missed");
  EXPECT_EQ(deleted_keys(*refetch), "missed");
  EXPECT_EQ(deleted_keys(*older_listing), "");
  EXPECT_EQ(deleted_keys(*older_refetch), "");
}

TEST_F(ListedRows, EndWhatAReaderHasFromBeforeADeletionThatItMissed) {
  jss::Event deletion = change(jss::Kind::account, "");
  deletion.collection = deletion.rkey = "";
  // {"active": false, "status": "deleted"}
  deletion.payload = base::as_bytes(std::string_view("\242\146active\364\146status\147deleted"));
  ASSERT_TRUE(position_->offer(deletion) && position_->commit());

  ReaderOfOneRecord reader;
  options_.orders = &reader;
  options_.accounts = AccountOptions{"", "", {}, true};  // no host can be asked
  const HistoryScope wanted = HistoryScope::of({});
  const RemoteOptions remote;
  AccountHistory history(
      {*this, *archive_, *position_, filter_, wanted, options_, remote, counters_});
  ASSERT_TRUE(history.load());
  const RepairOrder order{.spans = {{0, now()}}, .unread = {{0, now()}}};
  const auto deleted_keys = [&](std::int64_t witnessed_us) {
    reader.witnessed_us = witnessed_us;
    EXPECT_TRUE(history.add({"did:plc:ada"}, wanted.collections, &order));
    for (int step = 0; step < 100 && history.is_pending(); ++step) {
      EXPECT_TRUE(history.advance());
      for (const auto& task : tasks_) {
        task();
      }
      clock.advance_ns(1'000'000'000);
    }
    EXPECT_TRUE(history.close_order(order, true).value());
    std::string keys;
    EXPECT_TRUE(archive_->scan({}, UINT64_MAX, false, [&](const jss::Event& row) {
      keys += is_kind(row.kind, jss::Kind::remove) ? row.rkey : "";
    }));
    return keys;
  };
  EXPECT_EQ(deleted_keys(deletion.witnessed_at + 1), "");  // the account may have returned
  EXPECT_EQ(deleted_keys(deletion.witnessed_at - 1), "missed");
}

}  // namespace
}  // namespace varve::serve::test
