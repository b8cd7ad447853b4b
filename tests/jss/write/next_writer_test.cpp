// SPDX-License-Identifier: MIT OR Apache-2.0
// What one writer leaves, another builds on: beside it, or after it was killed.
#include "tests/jss/crash_support.hpp"

namespace varve::jss::test {
namespace {

bool append_one(Writer& writer, const std::string& rkey) {
  Row row = crash_row(1);
  row.seq = 0;
  row.rkey = rkey;
  return writer.append(row.event()) && writer.sync();
}

bool holds(const Lines& lines, const std::string& rkey) {
  return std::ranges::any_of(lines, [&](const std::string& line) {
    return line.find("\"rkey\":\"" + rkey + "\"") != std::string::npos;
  });
}

// A writer that begins a segment, and another one that comes at each of its calls.
TEST(JssNextWriter, LosesNothingBesideOneThatBeginsASegment) {
  // At each call that the first writer makes under its lock, the second one waits for four seconds.
  const std::uint64_t stride = varve::test::small_run() ? 4 : 1;
  for (std::uint64_t call = 0;; call += stride) {
    io::SimulatedFileSystem files;
    ASSERT_TRUE(Writer::create(files, "/a"));
    auto first = Writer::open(files, "/a", crash_options());
    ASSERT_TRUE(first && append_one(**first, "sealed") && (*first)->seal());
    std::uint64_t calls = 0;
    bool second_done = false;
    files.set_hook([&](const io::Call&) {
      if (calls++ == call) {
        const auto second = Writer::open(files, "/a", crash_options());
        second_done = second && append_one(**second, "second");
      }
    });
    const bool first_done = append_one(**first, "first");
    files.set_hook(nullptr);
    if (calls <= call) {
      EXPECT_GT(call, 5U);
      break;
    }
    first->reset();
    const Sight seen = Sight::of(files, "/a");
    EXPECT_EQ(to_text(seen.verdict), "clean") << "at call " << call;
    EXPECT_TRUE(first_done || second_done) << "at call " << call;
    EXPECT_EQ(holds(seen.lines, "first"), first_done) << "at call " << call;
    EXPECT_EQ(holds(seen.lines, "second"), second_done) << "at call " << call;
  }
}

struct Killed {};

// Runs `work` and ends it before its `call`-th call, as a kill does: locks are free, and the system
// still has to make durable what was issued. False if it ends before.
template <class Work>
bool kill_at(io::SimulatedFileSystem& files, std::uint64_t call, Work work) {
  std::uint64_t calls = 0;
  files.set_hook([&](const io::Call&) {
    if (calls++ == call) {
      // Destructors do nothing more to the files either.
      files.set_fault(io::Fault{0, io::FaultKind::io_error, true});
      throw Killed();
    }
  });
  try {
    work();
  } catch (const Killed&) {
  }
  files.set_hook(nullptr);
  files.set_fault(std::nullopt);
  return calls > call;
}

// The next writer goes on at once, and then the power fails: what it was told is durable is there.
void expect_durable(io::SimulatedFileSystem& files, const std::string& path,
                    const std::string& where) {
  auto writer = Writer::open(files, path, crash_options());
  ASSERT_TRUE(writer) << where << ": " << writer.error().text();
  const std::uint64_t last = (*writer)->next_seq() + 2;
  ASSERT_TRUE(append_until(**writer, last) && (*writer)->sync()) << where;
  io::CrashOptions options;
  options.only_last_point = true;
  options.kills = false;
  options.max_candidates = 50;
  io::for_each_crash(files.recording(), options, [&](const io::CrashState& state) {
    const Sight seen = Sight::of(*state.restart(), path);
    EXPECT_TRUE(begins_with(seen.lines, crash_lines(last), last))
        << where << ", " << to_text(state.selection) << ": " << seen.lines.size() << " of " << last;
    EXPECT_EQ(seen.verdict, Verdict::clean) << where << ", " << to_text(state.selection);
    return !testing::Test::HasFailure();
  });
}

TEST(JssNextWriter, MakesDurableWhatAKilledOneLeftToTheSystem) {
  const auto append = [](io::SimulatedFileSystem& files) {
    auto writer = Writer::open(files, "/a", crash_options(1500));
    for (const std::uint64_t last : {4, 8, 12}) {
      EXPECT_TRUE(writer && append_until(**writer, last) && (*writer)->sync());
    }
  };
  std::uint64_t call = 0;
  for (bool killed = true; killed && !HasFailure(); ++call) {
    io::SimulatedFileSystem files;
    ASSERT_TRUE(Writer::create(files, "/a"));
    files.settle();
    killed = kill_at(files, call, [&] { append(files); });
    expect_durable(files, "/a", "killed at call " + std::to_string(call));
  }
  EXPECT_GT(call, 30U);
}

TEST(JssNextWriter, MakesDurableTheNameOfAFileThatAKilledOneMade) {
  for (std::uint64_t call = 0; !HasFailure(); ++call) {
    io::SimulatedFileSystem files;
    if (!kill_at(files, call, [&] { EXPECT_TRUE(Writer::create(files, "/a.jss")); })) {
      EXPECT_GT(call, 3U);
      break;
    }
    const auto made = Writer::create(files, "/a.jss");
    ASSERT_TRUE(made || made.error().system_errno == EEXIST) << made.error().text();
    expect_durable(files, "/a.jss", "killed at call " + std::to_string(call));
  }
}

}  // namespace
}  // namespace varve::jss::test
