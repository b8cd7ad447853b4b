// SPDX-License-Identifier: MIT OR Apache-2.0
// The decision about gaps, without a database or an archive.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <format>
#include <string>
#include <vector>

#include "base/format.hpp"
#include "base/words.hpp"
#include "database/gaps/decision.hpp"

namespace varve::database {
namespace {

using Continues = model::Continuity::Kind;

// The row with the seq N has the time 10 * N.
model::Cursor cursor_at(std::uint64_t seq) {
  return {.last = seq, .fingerprint = seq, .time_us = static_cast<std::int64_t>(10 * seq)};
}

// Has the rows 1 to 4 and 7 to 9.
class SevenRows final : public ArchiveProbe {
 public:
  Result<std::optional<model::Cursor>> first_row(const Predicate& wanted) override {
    for (const std::uint64_t seq : k_seqs) {
      const model::Cursor row = cursor_at(seq);
      if (seq >= wanted.seq_first && seq <= wanted.seq_last.value_or(seq) &&
          row.time_us >= wanted.since_us && row.time_us < wanted.until_us.value_or(INT64_MAX)) {
        return row;
      }
    }
    return std::nullopt;
  }
  Result<std::optional<model::Cursor>> last_row_up_to(std::uint64_t seq) override {
    return cursor_at(*(std::ranges::upper_bound(k_seqs, seq) - 1));
  }
  Result<model::GapPlace> place(const model::Gap&) override { return model::GapPlace{4, 40, 70}; }

 private:
  static constexpr std::array<std::uint64_t, 7> k_seqs{1, 2, 3, 4, 7, 8, 9};
};

// The facts of a case are words. `at=N` is the database's cursor.
class GapCase {
 public:
  explicit GapCase(std::string_view words) : words_(words) {
    gap_.recorded = !has("unlisted");
    if (has("source")) {
      gap_ = {{.since_us = 40, .until_us = 70, .source = "server", .recorded = true}};
    }
    if (has("was-missed") || has("was-kept")) {
      ledger_.note(gap_, has("was-kept") ? GapState::kept : GapState::missed);
    }
    if (has("was-unread")) {
      ledger_.note(gap_, GapState::unread);
    }
    if (has("refetched")) {
      gap_.state = model::Gap::State::refetched;
    }
    if (has("ahead")) {
      ledger_.note_ahead_until(120);
    }
    for (const std::string& word : base::split_words(words)) {
      if (word.starts_with("at=")) {
        cursor_ = cursor_at(std::stoul(word.substr(3)));
      }
    }
  }

  std::string load() {
    PlannedLoad planned{.probe = archive_,
                        .cursor = cursor_,
                        .how = {has("restored") ? Continues::went_back : Continues::continues},
                        .has_new_table = !cursor_ || has("table"),
                        .has_old_table = cursor_.has_value(),
                        .has_new_columns = has("column"),
                        .reconciles = has("reconcile"),
                        .has_history = has("history")};
    if (has("expired")) {
      planned.extent.first = 2;
      planned.extent.first_segment = 1;
    }
    if (has("loss") || has("source")) {
      planned.gaps.push_back(gap_);
    }
    return outcome(planned);
  }
  std::string cursor_break(Continues kind) { return outcome(CursorBreak{{kind, gap_}}); }
  std::string listed_gap() { return outcome(NewListedGap{archive_, gap_}); }

 private:
  bool has(std::string_view word) const { return base::lists_word(words_, word); }

  static void add_limits(const LoadLimits& limits, std::vector<std::string>& words) {
    words.push_back(std::format("to={}", limits.cursor.last.value_or(0)));
    if (limits.guarded_seq) {
      words.push_back(std::format("guard={}", *limits.guarded_seq));
    }
    if (limits.incomplete_until_us) {
      words.push_back(std::format("incomplete={}", *limits.incomplete_until_us));
    }
  }

  std::string outcome(const GapOccasion& occasion) {
    const DatabaseFacts facts{.ledger = ledger_,
                              .read_us = cursor_ ? cursor_->time_us : std::nullopt,
                              .earlier_read_us = has("restarted") ? cursor_->time_us : std::nullopt,
                              .trust = has("trust-archive")    ? Trust::archive
                                       : has("trust-database") ? Trust::database
                                                               : Trust::neither};
    const GapDecision decision = decide(facts, occasion).value();
    if (decision.refusal) {
      return "refuse " + decision.refusal->reason;
    }
    std::vector<std::string> words;
    if (std::holds_alternative<PlannedLoad>(occasion)) {
      add_limits(decision.load, words);
    }
    if (has("reconcile") && decision.load.removes_absent_rows && !decision.load.guarded_seq) {
      words.emplace_back("removes");
    }
    if (const GapState state = decision.ledger.state_of(gap_); state != GapState::unknown) {
      words.emplace_back(state == GapState::kept     ? "kept"
                         : state == GapState::missed ? "missed"
                                                     : "unread");
    }
    if (const auto ahead_us = decision.ledger.ahead_until_us()) {
      words.push_back(std::format("ahead={}", *ahead_us));
    }
    for (const MissedSpan& span : decision.fetches) {
      words.push_back(std::format("fetch={}..{}",
                                  span.since_us == INT64_MIN ? "" : std::to_string(span.since_us),
                                  span.until_us ? std::to_string(*span.until_us) : ""));
    }
    words.insert(words.end(), decision.warnings.size(), "warn");
    return base::join(words, " ");
  }

  std::string_view words_;
  SevenRows archive_;
  model::LogGap gap_{{5, 6}, model::GapOrigin::own_loss};
  KnownGaps ledger_;
  std::optional<model::Cursor> cursor_;
};

TEST(GapDecision, OfALoad) {
  const std::pair<const char*, const char*> cases[] = {
      // A new database takes all, and has missed each gap.
      {"", "to=9"},
      {"loss", "to=9 unread fetch=40..70 warn"},
      {"source", "to=9 unread fetch=40..70 warn"},
      // A new column or table ends at the cursor, and leaves a later loss to the feed.
      {"at=8 column", "to=8 incomplete=10"},
      {"at=3 column loss", "to=3 incomplete=10"},
      {"at=8 table expired", "to=8"},
      {"at=8 table expired history", "to=8 fetch=..10 warn"},
      // The database may have read what the archive has lost.
      {"at=8 column loss", "to=8 guard=4 incomplete=70"},
      {"at=8 column loss trust-database", "to=8 guard=4 incomplete=70"},
      {"at=8 column loss trust-archive", "to=8 incomplete=70"},
      {"at=8 column loss was-kept", "to=8 guard=4 incomplete=70 kept"},
      {"at=8 column loss was-unread", "to=8 incomplete=70 unread"},
      {"at=8 column source", "to=8 guard=4 incomplete=70"},
      {"at=8 column source was-missed", "to=8 guard=4 incomplete=70 missed"},
      // A reconcile removes an absent row only if the archive must have it.
      {"at=8 reconcile", "to=9 removes"},
      {"at=8 reconcile trust-database", "to=9"},
      {"at=3 reconcile loss", "to=9 unread fetch=40..70 warn"},
      {"at=8 reconcile loss", "to=9 guard=4 kept"},
      {"at=8 reconcile loss trust-archive", "to=9 removes unread"},
      // Only a gap of which the database has certainly read nothing leaves a load free.
      {"at=8 reconcile source was-unread", "to=9 removes unread"},
      {"at=8 reconcile source was-missed", "to=9 guard=4 missed"},
      {"at=8 reconcile loss was-missed", "to=9 guard=4 missed"},
      {"at=8 reconcile source was-missed refetched", "to=9 removes missed"},
      {"at=5 reconcile source", "to=9 guard=4 kept fetch=50..70 warn"},
      // After a restore, the cursor must be placed first.
      {"at=8 column restored", "refuse log-went-back"},
      {"at=12 reconcile restored", "refuse log-went-back"},
      {"at=8 reconcile ahead", "to=9 guard=9 ahead=120"},
      {"at=8 reconcile source was-unread ahead", "to=9 guard=9 kept ahead=120"},
      {"at=8 reconcile ahead trust-archive", "to=9 removes ahead=120"},
  };
  for (const auto& [facts, expected] : cases) {
    EXPECT_EQ(GapCase(facts).load(), expected) << facts;
  }
}

TEST(GapDecision, OfABreakAtTheCursor) {
  using enum model::Continuity::Kind;
  const std::tuple<Continues, const char*, const char*> cases[] = {
      {missing, "at=4", "unread fetch=40.. warn"},
      {missing, "at=4 refetched", "missed fetch=40.. warn"},
      {hole, "at=4", "unread fetch=40.. warn"},
      {hole, "at=4 unlisted", "refuse segment-gap"},
      {went_back, "at=4", "refuse log-went-back"},
      {another_store, "at=4", "refuse log-went-back"},
  };
  for (const auto& [kind, facts, expected] : cases) {
    EXPECT_EQ(GapCase(facts).cursor_break(kind), expected) << facts;
  }
}

TEST(GapDecision, OfANewlyListedGap) {
  const std::pair<const char*, const char*> cases[] = {
      {"at=4 source", "unread fetch=40..70 warn"},
      {"at=4 source restarted", "unread fetch=40..70 warn"},
      {"at=4 source refetched", "missed fetch=40..70 warn"},
      {"at=8 source", "unread fetch=40..70 warn"},
      {"at=8 source restarted", "missed fetch=40..70 warn"},
      {"at=8 source ahead", "kept ahead=120"},
      {"at=5 loss", "missed fetch=50..70 warn"},
      {"at=8 loss", "kept"},
  };
  for (const auto& [facts, expected] : cases) {
    EXPECT_EQ(GapCase(facts).listed_gap(), expected) << facts;
  }
}

}  // namespace
}  // namespace varve::database
