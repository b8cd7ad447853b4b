// SPDX-License-Identifier: MIT OR Apache-2.0
// Readers beside a writer, call by call: between two calls of a reader the writer makes some of its
// own, as many as the seed says, or half a write. So moments are met that the real file system
// hardly ever gives. A reader must find no damage, and a state that the store had while it read.
// VARVE_SEED names the only seed to run, VARVE_INTERLEAVINGS how many (default 200 a format).
#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <condition_variable>
#include <mutex>
#include <random>
#include <thread>

#include "tests/damage/live_look.hpp"
#include "tests/from_environment.hpp"
#include "tests/metamorphic/operations.hpp"
#include "tests/sim/simulated.hpp"
#include "tests/support.hpp"

namespace varve::test {
namespace {

// Lets one of two threads run at a time. The reader's calls decide when the writer may go on.
class Baton {
 public:
  explicit Baton(std::uint64_t seed) : random_(seed) {}

  // To be called before each call to the file system.
  void before_call() {
    std::unique_lock lock(mutex_);
    if (std::this_thread::get_id() != writer_) {
      if (!ended_ && random_() % 3 == 0) {
        steps_ = 1 + random_() % (random_() % 4 == 0 ? 40 : 4);
        changed_.notify_all();
        changed_.wait(lock, [&] { return steps_ == 0 || ended_; });
      }
    } else if (--steps_ == 0) {
      changed_.notify_all();
      changed_.wait(lock, [&] { return steps_ != 0; });
    }
  }
  void begin_writing() {
    std::unique_lock lock(mutex_);
    writer_ = std::this_thread::get_id();
    changed_.wait(lock, [&] { return steps_ != 0; });
  }
  void end_writing() {
    const std::lock_guard lock(mutex_);
    ended_ = true;
    changed_.notify_all();
  }
  bool ended() {
    const std::lock_guard lock(mutex_);
    return ended_;
  }
  // Nobody reads any more.
  void let_run() {
    const std::lock_guard lock(mutex_);
    steps_ = UINT64_MAX;
    changed_.notify_all();
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  std::mt19937_64 random_;
  std::thread::id writer_;
  std::uint64_t steps_ = 0;  // calls that the writer may still make
  bool ended_ = false;
};

// A write goes into the file page by page, and the file's size follows it. The stores here are
// small, so a page may end anywhere, but for the first sector.
std::size_t first_piece(std::uint64_t seed, std::uint64_t offset, std::size_t length) {
  constexpr std::uint64_t k_sector_bytes = 512;
  std::mt19937_64 random((seed << 32) + offset);
  const std::size_t first = random() % (length + 1);
  return random() % 2 == 0 || offset + first < k_sector_bytes ? 0 : first;
}

// A backup may hold the lock; the writer comes again then.
template <typename Act>
auto until_unlocked(const Act& act) {
  auto done = act();
  while (!done && done.error().code == ErrorCode::locked) {
    done = act();
  }
  return done;
}

class Interleaving : public ::testing::TestWithParam<std::string> {
 protected:
  void make(io::FileSystem& files) const {
    if (GetParam() == "jss") {
      EXPECT_TRUE(files.make_directories(k_path));
    }
    const auto made = format_.init(files, k_path, one_thread());
    EXPECT_TRUE(made) << made.error().text();
  }

  // The state behind each number of operations.
  std::vector<std::vector<std::string>> states_behind(const std::vector<std::string>& lines) const {
    std::vector<std::vector<std::string>> out;
    io::SimulatedFileSystem files;
    make(files);
    const auto appender = format_.open_appender(files, k_path, one_thread());
    EXPECT_TRUE(appender);
    for (std::size_t i = 0;; ++i) {
      out.push_back(look(files, k_path, LookAt::state).lines);
      if (i == lines.size() || HasFailure()) {
        return out;
      }
      EXPECT_TRUE((*appender)->append_line(lines[i]));
      EXPECT_TRUE((*appender)->flush());
    }
  }

  Look look(io::FileSystem& files, const std::string& path, LookAt at) const {
    return look_beside_writer(format_, files, path, opened_by_one_thread(), at);
  }

  void write(io::FileSystem& files, const std::vector<std::string>& lines, std::uint64_t seed) {
    std::mt19937_64 random(seed);
    const WriteRequest request = one_thread();
    for (int session = 0; session < 4; ++session) {
      auto appender = until_unlocked([&] { return format_.open_appender(files, k_path, request); });
      ASSERT_TRUE(appender) << appender.error().text();
      for (std::uint64_t left = random() % 12; left > 0; --left) {
        const auto taken = (*appender)->append_line(lines[begun_++]);
        ASSERT_TRUE(taken) << taken.error().text();
        const auto written = random() % 2 == 0 ? (*appender)->sync() : (*appender)->flush();
        ASSERT_TRUE(written) << written.error().text();
        written_ = begun_.load();
      }
      ASSERT_TRUE((*appender)->end_of_input());
      ASSERT_TRUE((*appender)->close());
      appender->reset();  // lets go of the lock
      if (random() % 2 == 0 && (GetParam() == "tay" || GetParam() == "jss")) {
        const auto sealed = until_unlocked([&] { return format_.seal(files, k_path, request); });
        ASSERT_TRUE(sealed) << sealed.error().text();
      }
      if (random() % 2 == 0 && GetParam() != "tay") {
        const auto compacted =
            until_unlocked([&] { return format_.compact(files, k_path, request); });
        ASSERT_TRUE(compacted) << compacted.error().text();
      }
    }
  }

  // A copy made meanwhile is whole. What its state is.
  Look back_up(io::FileSystem& files, const std::string& target) const {
    const auto copied = format_.backup(files, k_path, target, one_thread());
    if (!copied) {
      EXPECT_EQ(copied.error().code, ErrorCode::locked) << copied.error().text();
      return {.again = true};
    }
    const Sight sight = look_at(format_, files, target + k_path);
    EXPECT_EQ(to_text(sight.verdict), "clean") << sight.code << " @" << sight.offset;
    return look(files, target + k_path, LookAt::state);
  }

  // A rehearsal finds nothing lost.
  void salvage(io::FileSystem& files) const {
    SalvageRequest request;
    request.threads = 1;
    FindingList findings;
    const auto report = format_.salvage(files, k_path, request, findings);
    if (!report) {
      EXPECT_EQ(report.error().code, ErrorCode::locked) << report.error().text();
      return;
    }
    EXPECT_TRUE(report->verdict == Verdict::clean || report->verdict == Verdict::torn)
        << to_text(report->verdict);
    EXPECT_EQ(report->lost.records, 0U);
  }

  // One that the store had since `least` operations were written.
  void expect_state(const Look& seen, const std::vector<std::vector<std::string>>& states,
                    std::size_t least) const {
    const auto first = states.begin() + static_cast<std::ptrdiff_t>(least);
    const auto last = states.begin() + static_cast<std::ptrdiff_t>(begun_) + 1;
    EXPECT_TRUE(seen.again || std::find(first, last, seen.lines) != last)
        << "not the state behind " << least << " to " << begun_ << " operations";
  }

  // How often the reader looked.
  std::uint64_t run(std::uint64_t seed) {
    const std::vector<std::string> lines = random_operations(format_, seed, k_operations);
    const auto states = states_behind(lines);
    io::SimulatedFileSystem::Options options;
    options.record = false;
    // Files that changed a moment ago are waited for, which takes time; the others seem years old.
    options.environment = seed % 16 == 0 ? &io::system_environment() : nullptr;
    options.first_piece = [seed](std::uint64_t offset, std::size_t length) {
      return first_piece(seed, offset, length);
    };
    io::SimulatedFileSystem files(options);
    make(files);
    begun_ = written_ = 0;
    Baton baton(seed);
    files.set_hook([&](const io::Call&) { baton.before_call(); });
    std::thread writer([&] {
      baton.begin_writing();
      write(files, lines, seed);
      baton.end_writing();
    });
    std::mt19937_64 random(seed);
    std::uint64_t looks = 0;
    while (!baton.ended() && !HasFailure()) {
      const std::size_t least = written_;
      switch (++looks % 10) {
        case 0:
          expect_state(back_up(files, "/copy_" + std::to_string(looks)), states, least);
          break;
        case 1:
          salvage(files);
          break;
        case 2:
          if (auto view = format_.open(files, k_path, opened_by_one_thread())) {
            // Kept open, it may show what it was opened on or what there is now.
            expect_state(look_through(**view, LookAt::state, 1), states, least);
            look_through(**view, LookAt::verify, 1);
            expect_state(look_through(**view, LookAt::state, 1), states, least);
          }
          break;
        case 3:
          expect_state(look(files, k_path, LookAt::state), states, least);
          break;
        case 4: {
          const auto format = detect_format(files, k_path);
          EXPECT_TRUE(format && *format == &format_);
          break;
        }
        default:
          look(files, k_path, k_others[random() % std::size(k_others)]);
      }
    }
    baton.let_run();
    writer.join();
    files.set_hook(nullptr);
    EXPECT_EQ(to_text(look_at(format_, files, k_path).verdict), "clean");
    return looks;
  }

  static OpenOptions opened_by_one_thread() {
    OpenOptions open;
    open.threads = 1;
    return open;
  }
  static WriteRequest one_thread() {
    WriteRequest request;
    request.threads = 1;
    return request;
  }

  static constexpr std::size_t k_operations = 44;
  static constexpr LookAt k_others[] = {LookAt::verify, LookAt::log,   LookAt::quick,
                                        LookAt::info,   LookAt::stats, LookAt::explain};
  static constexpr const char* k_path = "/store";
  const Format& format_ = *find_format(GetParam());
  std::atomic<std::size_t> begun_ = 0;    // operations given to the writer
  std::atomic<std::size_t> written_ = 0;  // of these, in the files
};

TEST_P(Interleaving, NoMomentLooksLikeDamage) {
  const std::uint64_t only = from_environment("VARVE_SEED", 0);
  const std::uint64_t first = only == 0 ? 1 : only;
  const std::uint64_t last =
      only == 0 ? from_environment("VARVE_INTERLEAVINGS", scaled(200)) : only;
  std::uint64_t looks = 0;
  for (std::uint64_t seed = first; seed <= last && !HasFailure(); ++seed) {
    SCOPED_TRACE("again with VARVE_SEED=" + std::to_string(seed));
    looks += run(seed);
  }
  EXPECT_TRUE(HasFailure() || looks > last - first) << looks;
}

INSTANTIATE_TEST_SUITE_P(Damage, Interleaving, ::testing::Values("arena", "kladde", "tay", "jss"),
                         [](const auto& param) { return param.param; });

}  // namespace
}  // namespace varve::test
