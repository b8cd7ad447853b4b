// SPDX-License-Identifier: MIT OR Apache-2.0
// Every crash and every failing call of the writers of a Store v2.
#include "engine/replace/salvage_in_place.hpp"
#include "tay/commands/append.hpp"
#include "tay/commands/view.hpp"
#include "tay/read/examine.hpp"
#include "tests/tay/crash_checks.hpp"
#include "tests/tay/queue_fixtures.hpp"

namespace varve::tay::test::queues {
namespace {

using varve::test::CallOutcome;
using varve::test::CrashOutcome;

constexpr const char* k_converted = "/data/converted";
constexpr const char* k_with_ended_job = "1:completed 2:available ";
constexpr const char* k_without_ended_job = "2:available ";

// A day after the jobs were inserted, and with other random numbers than any earlier process.
io::FixedEnvironment a_day_later(std::uint64_t seed) {
  return io::FixedEnvironment(1'704'067'200'000'000'000 + 1440 * k_minute_ns, 0, seed);
}

WriteRequest request_with(io::Environment& environment, OptionMap options = {}) {
  WriteRequest request;
  request.environment = &environment;
  request.threads = 1;
  request.options = std::move(options);
  return request;
}

// Job 1 is completed and job 2 available.
io::simulated::Image two_jobs(unsigned version) {
  io::SimulatedFileSystem files;
  io::FixedEnvironment environment;
  JobStoreOptions options = queue_options(environment, version);
  if (version == 2) {
    options.retention = std::chrono::hours(1);
  }
  auto store = JobStore::create(files, k_root, options).value();
  EXPECT_TRUE(store->insert(numbered(1), work(1)) && store->insert(numbered(2), work(2)));
  run_once(*store, 1, Outcome::success);
  store.reset();
  files.settle();
  return files.image();
}

// "1:completed 2:available ", or why recovery refuses the store.
std::string recovered_states(io::FileSystem& files, const char* path) {
  const auto found = recover(files, path, {});
  if (!found) {
    return "refused: " + found.error().word;
  }
  std::string out;
  for (const std::uint32_t index : found->jobs.sorted()) {
    const Job& job = found->jobs.jobs()[index];
    out += std::to_string(base::u8(job.id.back())) + ':' + std::string(to_text(job.state)) + ' ';
  }
  return out;
}

struct InitializeV2 {
  static Result<WriteReport> init(io::FileSystem& files, std::uint64_t seed) {
    io::FixedEnvironment environment = a_day_later(seed);
    return init_store(files, k_root,
                      request_with(environment, {{"format-version", "2"}, {"existing", "1"}}));
  }
  void operator()(io::SimulatedFileSystem& files, Promises& promises) const {
    promises.acknowledge(init(files, 2) ? 1 : 0);
  }
  static std::string check(io::SimulatedFileSystem& files, const Claim& claim) {
    if (claim.acknowledged == 0 && !files.identity_of(std::string(k_root) + "/CURRENT")) {
      if (const auto finished = init(files, 3); !finished) {
        return "cannot be finished: " + finished.error().text();
      }
    }
    return recovered_states(files, k_root);
  }
};

struct CompactClosed {
  void operator()(io::SimulatedFileSystem& files, Promises& promises) const {
    io::FixedEnvironment environment = a_day_later(2);
    promises.acknowledge(compact_store(files, k_root, request_with(environment)) ? 1 : 0);
  }
  // The next compaction must also remove what this one left.
  static std::string check(io::SimulatedFileSystem& files, const Claim& claim) {
    const std::string states = recovered_states(files, k_root);
    if (states != k_without_ended_job && (states != k_with_ended_job || claim.acknowledged != 0)) {
      return "the jobs are " + states;
    }
    io::FixedEnvironment environment = a_day_later(3);
    if (const auto again = compact_store(files, k_root, request_with(environment)); !again) {
      return "cannot be compacted again: " + again.error().text();
    }
    const auto epochs = files.open_directory(std::string(k_root) + "/epochs").value()->list();
    return epochs.value().size() == 1 ? "" : "other epochs remain";
  }
};

// The first insertion triggers a compaction, and the second follows it in whichever epoch is used.
struct CompactWhileRunning {
  static bool failing(const JobStore& store) { return store.compaction_error().has_value(); }
  void operator()(io::SimulatedFileSystem& files, Promises& promises) const {
    io::FixedEnvironment environment = a_day_later(2);
    JobStoreOptions options = queue_options(environment);
    options.compact_after_bytes = 1400;
    const auto store = JobStore::open(files, k_root, options);
    for (std::uint8_t number = 3; store && number <= 4; ++number) {
      if (!(*store)->insert(numbered(number), work(number))) {
        return;
      }
      promises.acknowledge(number);
      EXPECT_TRUE(failing(**store) || !(*store)->find(numbered(1)).value());
    }
  }
  static std::string check(io::SimulatedFileSystem& files, const Claim& claim) {
    // An interrupted append may tear the tail; the records before it must be intact.
    const Snapshot snapshot = take_snapshot(files, k_root, k_no_limit).value();
    const Examination found = examine(snapshot, {}).value();
    if (found.first &&
        (snapshot.segments.empty() || !found.first->file.ends_with(snapshot.segments.back().name) ||
         (found.verdict() != Verdict::torn && !claim.power_cut))) {
      return "refused: " + found.first->word;
    }
    for (std::uint8_t number = 2; number <= std::max<std::uint64_t>(claim.owed(), 2); ++number) {
      if (found.jobs.find(numbered(number)) == nullptr) {
        return "job " + std::to_string(number) + " is missing";
      }
    }
    return "";
  }
};

struct ConvertV1 {
  void operator()(io::SimulatedFileSystem& files, Promises& promises) const {
    io::FixedEnvironment environment = a_day_later(2);
    promises.acknowledge(convert_store(files, k_root, k_converted, request_with(environment)) ? 1
                                                                                              : 0);
  }
  static std::string check(io::SimulatedFileSystem& files, const Claim& claim) {
    if (recovered_states(files, k_root) != k_with_ended_job) {
      return "the source changed";
    }
    if (claim.acknowledged == 0 && !files.identity_of(k_converted)) {
      return "";
    }
    const std::string states = recovered_states(files, k_converted);
    return states == k_with_ended_job ? "" : "the jobs are " + states;
  }
};

struct ReplaceTornV2 {
  static io::simulated::Image image() {
    io::SimulatedFileSystem files(two_jobs(2), {});
    const std::string tail = std::string(k_root) + '/' +
                             take_snapshot(files, k_root, k_no_limit).value().segments_prefix +
                             segment_name(1);
    Bytes bytes = files.get(tail).value();
    base::ByteWriter(bytes).text("TAY");
    EXPECT_TRUE(files.put(tail, bytes));
    files.settle();
    return files.image();
  }
  void operator()(io::SimulatedFileSystem& files, Promises& promises) const {
    io::FixedEnvironment environment = a_day_later(2);
    SalvageRequest request;
    request.environment = &environment;
    request.threads = 1;
    FindingList findings;
    promises.acknowledge(model::salvage_in_place(format(), files, k_root, request, findings) ? 1
                                                                                             : 0);
  }
  static std::string check(io::SimulatedFileSystem& files, const Claim& claim) {
    const std::string torn = "refused: ambiguous_short_tail";
    const std::string states = recovered_states(files, k_root);
    const bool replaced =
        states == k_with_ended_job &&
        recovered_states(files, "/data/store.before-salvage-20240102T000000Z") == torn;
    return replaced || (states == torn && claim.acknowledged == 0) ? "" : "the store is " + states;
  }
};

template <class Enumerate>
void for_each_v2_writer(Enumerate enumerate) {
  io::SimulatedFileSystem empty;
  ASSERT_TRUE(empty.add_directory("/data"));
  enumerate("init", empty.image(), InitializeV2());
  enumerate("compact", two_jobs(2), CompactClosed());
  enumerate("insert, automatic compaction, insert", two_jobs(2), CompactWhileRunning());
  enumerate("convert", two_jobs(1), ConvertV1());
  if (io::default_mount() == io::Mount::local) {  // elsewhere it is not atomic
    enumerate("salvage --replace", ReplaceTornV2::image(), ReplaceTornV2());
  }
}

TEST(Crashes, StoreV2SurvivesEveryCrash) {
  auto table = CrashOutcome::make_table("tay: Store v2 against every crash");
  io::CrashOptions options;
  options.max_candidates = varve::test::scaled(640);
  for_each_v2_writer([&](const char* operation, const io::simulated::Image& image, auto run) {
    const CrashOutcome outcome = varve::test::every_crash(image, run, run.check, options);
    EXPECT_EQ(outcome.problems, 0U) << operation << ": " << outcome.first_problem;
    EXPECT_GT(outcome.report.states, 10U) << operation;
    outcome.add_row(table, operation);
  });
  EXPECT_TRUE(table.publish("tay-v2-crash"));
}

TEST(Crashes, StoreV2SurvivesEveryFailingCall) {
  auto table = CallOutcome::make_table("tay: Store v2 against every failing call");
  varve::test::CallOptions options;
  options.crash_candidates = varve::test::scaled(4);
  options.stride = varve::test::small_run() ? 7 : 1;
  options.kinds = {io::FaultKind::io_error, io::FaultKind::short_write};
  for_each_v2_writer([&](const char* operation, const io::simulated::Image& image, auto run) {
    const CallOutcome outcome = varve::test::every_call(image, run, run.check, options);
    EXPECT_EQ(outcome.problems, 0U) << operation << ": " << outcome.first_problem;
    EXPECT_GT(outcome.calls, 30U) << operation;
    outcome.add_row(table, operation);
  });
  EXPECT_TRUE(table.publish("tay-v2-call"));
}

}  // namespace
}  // namespace varve::tay::test::queues
