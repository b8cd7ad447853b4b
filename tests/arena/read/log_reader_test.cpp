// SPDX-License-Identifier: MIT OR Apache-2.0
// Positions: reading at one, iterating and waiting from one, dropping before one.
#include <format>
#include <thread>

#include "tests/arena/crash_checks.hpp"
#include "varve/arena_reader.hpp"

namespace varve::arena::test {
namespace {

class ArenaPositions : public ::testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(create_store(files_, "/log", {.version = 3, .bare = true}));
    journal_ = Journal::open(files_, "/log", quiet_options()).value();
    reader_ = LogReader::open(files_, "/log").value();
    positions_ = journal_->append_all(spans_of(payloads_), Durability::synced).value();
  }

  // The payload, or the reason for the error.
  std::string at(Position position) {
    const auto record = reader_->read(position);
    return record ? std::string(base::as_text(record->payload)) : record.error().reason;
  }

  // The payloads up to the end of the log, then the reason for the error if there is one.
  std::vector<std::string> from(Position position) {
    std::vector<std::string> out;
    for (auto record = reader_->next(position); !record || *record;
         record = reader_->next((*record)->next)) {
      out.emplace_back(record ? base::as_text((*record)->payload) : record.error().reason);
      if (!record) {
        break;
      }
    }
    return out;
  }

  void overwrite(std::uint64_t offset, const std::string& bytes) {
    ASSERT_TRUE(files_.open_file("/log/seg_0.bin", io::OpenMode::read_write)
                    .value()
                    ->write_at(base::as_bytes(bytes), offset));
  }

  io::SimulatedFileSystem files_{{.environment = nullptr, .record = false}};
  const std::vector<std::string> payloads_ = {"first", journal_text(), noise(40'000), "last"};
  std::unique_ptr<Journal> journal_;
  std::unique_ptr<LogReader> reader_;
  std::vector<Position> positions_;
};

TEST_F(ArenaPositions, NameTheirRecordsInAnyOrder) {
  ASSERT_EQ(positions_.size(), payloads_.size());
  for (const std::size_t i : {2U, 0U, 3U, 1U}) {
    EXPECT_EQ(at(positions_[i]), payloads_[i]);
    EXPECT_EQ(Position::parse(positions_[i].text()), positions_[i]);
  }
  EXPECT_EQ(from(reader_->first().value()), payloads_);
  EXPECT_EQ(Position::parse("vectors_data.bin@0"), positions_[0]);
  for (const char* text : {"", "12", "@12", "abc@12", "gen-1-2@", "000000000000000x@1"}) {
    EXPECT_FALSE(Position::parse(text)) << text;
  }
}

TEST_F(ArenaPositions, ASmallRecordCostsOneRead) {
  ASSERT_EQ(at(positions_[0]), "first");
  files_.set_trace(true);
  EXPECT_EQ(at(positions_[3]), "last");
  EXPECT_EQ(std::ranges::count(files_.trace(), io::CallKind::read, &io::Call::kind), 1);
  EXPECT_LE(files_.trace().size(), 2U);
}

TEST_F(ArenaPositions, ThatAreNotAtARecordAreErrorsAndNotDamage) {
  const Position end = journal_->end().position;
  for (const std::uint64_t offset :
       {std::uint64_t{1}, positions_[2].offset + 99, end.offset + 64, UINT64_MAX}) {
    const Position wrong{end.generation, offset};
    EXPECT_EQ(at(wrong), "position") << offset;
    EXPECT_EQ(from(wrong), std::vector<std::string>{"position"});
    EXPECT_EQ(journal_->drop_before(wrong).error().reason, "position");
  }
  EXPECT_EQ(at(end), "position");
  EXPECT_TRUE(from(end).empty());
}

TEST_F(ArenaPositions, AreStaleAfterADrop) {
  ASSERT_EQ(at(positions_[0]), "first");
  const Position first = journal_->drop_before(positions_[2]).value();
  for (const Position position : positions_) {
    EXPECT_EQ(at(position), "stale-position");
    EXPECT_EQ(journal_->drop_before(position).error().reason, "stale-position");
  }
  EXPECT_EQ(at(append(*journal_, "new").value().position), "new");
  EXPECT_EQ(from(first), (std::vector<std::string>{payloads_[2], "last", "new"}));
  EXPECT_TRUE(from(journal_->drop_before(journal_->end().position).value()).empty());
}

TEST_F(ArenaPositions, AScanFromOneGivesTheSameRowsAsTheWholeLog) {
  put(files_, "/log/seg_1.bin", frame("fifth", 4) + frame("sixth", 5) + marker());
  const auto view = open_view(files_, "/log");
  const std::vector<std::string> all = scan(*view).lines;
  ScanRequest request;
  const auto rows_from = [&](const std::string& text) {
    request.options["from"] = text;
    const Scanned rows = scan(*view, request);
    return rows.error ? std::vector{rows.error->reason} : rows.lines;
  };
  EXPECT_EQ(rows_from(positions_[2].text()), std::vector(all.begin() + 2, all.end()));
  EXPECT_EQ(rows_from(std::format("vectors_data.bin@{}", k_step_bytes + 21)), std::vector{all[5]});
  EXPECT_EQ(rows_from("vectors_data.bin@1").at(0), "position");
  EXPECT_EQ(rows_from("gen-1-2@0").at(0), "stale-position");
  EXPECT_EQ(rows_from("seven").at(0), "from");
  request.reverse = true;
  EXPECT_EQ(rows_from(positions_[3].text()), std::vector(all.rbegin(), all.rend() - 3));
}

TEST_F(ArenaPositions, IterationWaitsForTheNextRecord) {
  const Position end = journal_->end().position;
  const std::jthread writer([&] { EXPECT_TRUE(append(*journal_, "late")); });
  const auto record = reader_->next(end, std::chrono::minutes(5));
  ASSERT_TRUE(record && *record);
  EXPECT_EQ(base::as_text((*record)->payload), "late");
}

TEST_F(ArenaPositions, IterationCrossesIntoANewSegment) {
  const Position end = journal_->end().position;
  ASSERT_TRUE(from(end).empty());
  put(files_, "/log/seg_1.bin", frame("next segment", 4) + marker());
  EXPECT_EQ(from(positions_[3]), (std::vector<std::string>{"last", "next segment"}));
  EXPECT_EQ(reader_->next(end).value().value().position.offset, k_step_bytes);
}

TEST_F(ArenaPositions, DamageIsAnErrorAndATornTailIsTheEnd) {
  overwrite(journal_->end().offset, frame("torn record", 4).substr(0, 20));
  EXPECT_EQ(from(positions_[3]), std::vector<std::string>{"last"});
  overwrite(k_header_bytes, "F");
  EXPECT_EQ(at(positions_[0]), "crc");
  EXPECT_EQ(at(positions_[1]), payloads_[1]);
  overwrite(positions_[2].offset, zeros(k_header_bytes));
  EXPECT_EQ(from(positions_[1]), (std::vector<std::string>{payloads_[1], "frames-behind-end"}));
}

}  // namespace
}  // namespace varve::arena::test
