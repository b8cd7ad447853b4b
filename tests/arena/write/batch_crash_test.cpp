// SPDX-License-Identifier: MIT OR Apache-2.0
// No crash and no failing call leaves a part of a batch in a standalone log.
#include "tests/arena/batch_support.hpp"

namespace varve::arena::test {
namespace {

constexpr std::uint64_t k_batch_segment_bytes = 3000;

// One call of the writer, and the records that the log has after it.
struct BatchStep {
  std::function<bool(varve::Log&)> call;
  Texts after;
};

class BatchScript {
 public:
  BatchScript& append(const Texts& texts) {
    Texts after = steps_.back().after;
    after.insert(after.end(), texts.begin(), texts.end());
    steps_.push_back({[texts](varve::Log& log) { return append_batch(log, texts).has_value(); },
                      std::move(after)});
    return *this;
  }
  BatchScript& append(std::uint64_t records, std::uint64_t record_bytes) {
    return append(batch_of(records, record_bytes, steps_.size()));
  }
  BatchScript& drop(std::uint64_t records) {
    const Texts& before = steps_.back().after;
    steps_.push_back({[records](varve::Log& log) {
                        const auto now = log.numbers();
                        return now && log.drop_before(now->first + records);
                      },
                      Texts(before.begin() + static_cast<std::ptrdiff_t>(records), before.end())});
    return *this;
  }
  BatchScript& truncate(std::uint64_t records) {
    const Texts& before = steps_.back().after;
    steps_.push_back({[records](varve::Log& log) {
                        const auto now = log.numbers();
                        return now && log.truncate_from(now->end - records);
                      },
                      Texts(before.begin(), before.end() - static_cast<std::ptrdiff_t>(records))});
    return *this;
  }

  void expect_whole_batches(const std::string& operation) const {
    io::SimulatedFileSystem files;
    ASSERT_TRUE(open_plain(files, k_batch_segment_bytes));
    files.settle();
    const auto run = [this](io::SimulatedFileSystem& disk, Promises& promises) {
      auto log = open_plain(disk, k_batch_segment_bytes);
      for (std::size_t i = 1; log && i < steps_.size() && steps_[i].call(*log); ++i) {
        promises.acknowledge(i);
      }
    };
    const auto check = [this](io::SimulatedFileSystem& disk, const Claim& claim) {
      return problem_after(disk, claim.owed());
    };
    // Each state is read in five ways, so the suite samples; VARVE_CRASH_CANDIDATES takes more.
    io::CrashOptions crash_limits;
    crash_limits.max_candidates = varve::test::small_run() ? 200 : 500;
    const CrashOutcome crashes = every_crash(files.image(), run, check, crash_limits);
    EXPECT_EQ(crashes.problems, 0U) << crashes.first_problem;
    EXPECT_GT(crashes.report.states, 20U);
    CallOptions call_limits = call_options();
    call_limits.calls = k_sync_calls | io::mask_of(io::CallKind::write) |
                        io::mask_of(io::CallKind::open) | io::mask_of(io::CallKind::truncate);
    call_limits.crash_candidates = 2;
    const CallOutcome calls = every_call(files.image(), run, check, call_limits);
    EXPECT_EQ(calls.problems, 0U) << calls.first_problem;
    const std::string writer = "arena: atomic batches";
    EXPECT_TRUE(varve::test::publish_row(writer, operation, crashes));
    EXPECT_TRUE(varve::test::publish_row(writer, operation, calls));
  }

  bool may_look_damaged = false;  // until it is opened

 private:
  // A new log and a truncation leave an empty segment without an end marker. If a batch loses its
  // first sector there, that looks like damage.
  static bool begins_with_zeros(io::SimulatedFileSystem& files) {
    const StoreMap map = map_store(files, "/log").value();
    const auto last = map.open_segment(map.segments.size() - 1).value();
    return (map.segments.size() == 1 || !map.live_sub.empty()) &&
           last->first_nonzero(0).value().value_or(0) >= k_header_bytes;
  }

  // The log must be as after the last acknowledged step or the next, and the same for everyone.
  std::string problem_after(io::SimulatedFileSystem& files, std::size_t acknowledged) const {
    const std::array seen = {records_read(files), records_scanned(files),
                             records_scanned(files, true)};
    // `repair` then recovers the log, where a salvage would keep the batch's intact records.
    if (const Verified before = verify(files, "/log");
        before.report.verdict > Verdict::torn && !may_look_damaged && !begins_with_zeros(files)) {
      return "taken for damage: " + before.words();
    }
    auto log = open_plain(files, k_batch_segment_bytes);
    if (!log) {
      return "refused: " + log.error().text();
    }
    Texts texts = texts_in(*log);
    if (texts != steps_[acknowledged].after &&
        texts != steps_[std::min(acknowledged + 1, steps_.size() - 1)].after) {
      return std::format("{} records after step {}", texts.size(), acknowledged);
    }
    if (std::ranges::count(seen, texts.size()) != std::ssize(seen)) {
      return std::format("readers saw {}, {} and {} of {} records", seen[0], seen[1], seen[2],
                         texts.size());
    }
    const Texts retry = batch_of(2, 30, 99);
    texts.insert(texts.end(), retry.begin(), retry.end());
    if (!append_batch(*log, retry) || texts_in(*log) != texts || !log->close()) {
      return "the next batch is not appended";
    }
    const Verified verified = verify(files, "/log");
    return verified.report.verdict == Verdict::clean ? "" : verified.words();
  }

  std::vector<BatchStep> steps_ = {{}};
};

TEST(ArenaBatchCrashes, AcrossSegments) {
  BatchScript script;
  script.append(3, 300).append(1, 100).append(4, 330).append(2, 520).append(3, 1100);
  script.expect_whole_batches("append batches");
}

TEST(ArenaBatchCrashes, AfterADrop) {
  BatchScript script;
  script.append(4, 400).append(4, 400).drop(5).append(3, 300).drop(6).append(2, 600);
  script.expect_whole_batches("append batches between drops");
}

TEST(ArenaBatchCrashes, AfterATruncation) {
  BatchScript script;
  script.append(5, 400).append(3, 400).truncate(3).append(3, 500).truncate(4).append(2, 600);
  script.expect_whole_batches("append batches between truncations");
}

// The second batch's first seq begins a sector, and so does that of its second mark.
TEST(ArenaBatchCrashes, OfRecordsThatLookLikeUnwrittenBytes) {
  Texts zeros(258, std::string(1, '\0'));
  zeros[1] = noise(274);
  BatchScript script;
  script.may_look_damaged = true;  // a valid frame that has lost its seq fits no batch
  script.append(2, 234).append(zeros);
  script.expect_whole_batches("append a batch of zeros");
}

TEST(ArenaBatchCrashes, WhileOpeningCutsABatch) {
  for (const std::uint64_t kept_bytes : {484U, 490U, 100U}) {
    io::SimulatedFileSystem files;
    const Texts kept = {noise(kept_bytes)};
    auto log = open_plain(files, k_batch_segment_bytes).value();
    ASSERT_TRUE(append_batch(log, kept));
    const auto note = files.get("/log/committed_end").value();
    ASSERT_TRUE(append_batch(log, batch_of(20, 90, 1)) && log.close());
    ASSERT_TRUE(files.rot("/log/committed_end", 0, note) &&
                files.rot("/log/seg_0.bin", 2048, base::Bytes(900)));
    files.settle();
    const auto run = [](io::SimulatedFileSystem& disk, Promises&) {
      std::ignore = open_plain(disk, k_batch_segment_bytes);
    };
    const auto check = [&](io::SimulatedFileSystem& disk, const Claim& claim) -> std::string {
      // A short write and then a power failure can clear a part of a sector, which is damage.
      const Scanned scanned = scan(*open_view(disk, "/log"));
      const bool is_damage = claim.power_cut && scanned.verdict == Verdict::damaged;
      if (records_read(disk) != 1 || (scanned.lines.size() != 1 && !is_damage)) {
        return "a reader sees the batch";
      }
      auto reopened = open_plain(disk, k_batch_segment_bytes);
      return reopened && texts_in(*reopened) == kept ? "" : "not cut";
    };
    expect_no_problem(std::format("cut an unfinished batch after {} bytes", kept_bytes),
                      files.image(), run, check, 5);
  }
}

}  // namespace
}  // namespace varve::arena::test
