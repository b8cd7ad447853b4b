// SPDX-License-Identifier: MIT OR Apache-2.0
// A process is killed while the system goes on: what it changed last is there for the next one, but
// not durable yet. The next one must not say of a record that it is durable before that is true.
#include <format>

#include "tests/arena/compaction_support.hpp"
#include "tests/arena/crash_checks.hpp"

namespace varve::arena {
namespace {

using namespace test;

constexpr std::uint64_t k_frames_before = 12;

io::simulated::Image image_before() {
  io::SimulatedFileSystem files;
  put_store(files, k_compacted);
  const auto journal = must_open(files, "/store", k_compacted);
  Transactions source(5, false);
  for (std::uint64_t i = 0; i < k_frames_before; ++i) {
    EXPECT_TRUE(append(*journal, source.next()).has_value());
  }
  EXPECT_TRUE(journal->close().has_value());
  files.settle();
  return files.image();
}

// The next process appends one record, and the power fails.
std::string next_process(io::SimulatedFileSystem& files) {
  if (!files.erase("/store/.hms.lock")) {  // the killed one holds it no more
    return "";
  }
  const auto journal = open_journal(files, "/store", quiet_options(), k_compacted);
  if (!journal) {
    return "refused: " + journal.error().text();
  }
  const std::string vector =
      std::format(R"({{"Vector":{{"id":"new","vector":{}}}}})", vector_json(1, 2));
  if (const auto done = append(**journal, txn(vector)); !done) {
    return "not appended: " + done.error().text();
  }
  const auto promised = state_lines(files, "/store");
  io::CrashOptions options = crash_options();
  options.kills = false;
  options.only_last_point = true;
  std::string problem;
  io::for_each_crash(files.recording(), options, [&](const io::CrashState& state) {
    if (state_lines(*state.restart(), "/store") != promised) {
      problem = "another state after " + to_text(state.selection);
    }
    return problem.empty();
  });
  return problem;
}

// Kills a process in front of each call that changes something.
template <class Process>
void after_every_kill(Process process) {
  const auto image = image_before();
  for (std::uint64_t call = 0;; ++call) {
    io::SimulatedFileSystem files(image, {});
    std::uint64_t calls = 0;
    bool killed = false;
    files.set_hook([&](const io::Call& met) {
      if (killed || (mask_of(met.kind) & io::k_changing_calls) == 0 || calls++ != call) {
        return;
      }
      killed = true;
      EXPECT_EQ(next_process(files), "")
          << "killed before " << to_text(met.kind) << " of " << met.path << ", call " << call;
      files.set_fault(io::Fault{0, io::FaultKind::io_error, true, io::k_all_calls});
    });
    process(files);
    if (!killed || testing::Test::HasFailure()) {
      EXPECT_GT(call, 15U);
      return;
    }
  }
}

TEST(ArenaKilledProcess, DuringACompaction) {
  after_every_kill([](io::SimulatedFileSystem& files) {
    const auto journal = open_journal(files, "/store", quiet_options(), k_compacted);
    if (journal) {
      (void)(*journal)->compact();
    }
  });
}

TEST(ArenaKilledProcess, DuringARollover) {
  after_every_kill([](io::SimulatedFileSystem& files) {
    const auto journal = open_journal(files, "/store", quiet_options(), k_compacted);
    Transactions source(6, false);
    for (int i = 0; journal && i < 80 && append(**journal, source.next()); ++i) {
    }
  });
}

}  // namespace
}  // namespace varve::arena
