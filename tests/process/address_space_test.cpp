// SPDX-License-Identifier: MIT OR Apache-2.0
// Under `ulimit -v`, a reading command gives its result or says what it lacked.
#include <map>

#include <sys/resource.h>
#include <cstdlib>
#include "arena/payload/encryption.hpp"
#include "base/checksum.hpp"
#include "base/json/json_parsed.hpp"
#include "tests/from_environment.hpp"
#include "tests/process/writers.hpp"
#include "tests/store/probe_stores.hpp"

namespace varve::test {
namespace {

class AddressSpaceLimit : public ::testing::TestWithParam<std::string> {};

RunResult run_within(unsigned megabytes, const std::string& command, const fs::path& directory) {
  RunOptions options;
  options.directory = directory;
  const std::string limit = megabytes == 0 ? "unlimited" : std::to_string(megabytes * 1024);
  return run_command({"timeout", "-s", "KILL", "120", "sh", "-c",
                      "rm -rf out.*; ulimit -c 0; ulimit -v " + limit + "; exec \"$0\" " + command,
                      VARVE_TEST_TOOL},
                     options);
}

TEST_P(AddressSpaceLimit, EndsInAResultOrAMessage) {
  if (address_sanitized() || thread_sanitized() || std::string_view(VARVE_TEST_TOOL).empty()) {
    GTEST_SKIP() << "needs the program, built without the sanitizers' shadow memory";
  }
  const ScratchDirectory scratch;
  const Format& format = *find_format(GetParam());
  ASSERT_TRUE(format.init(io::posix_file_system(), scratch / "store", {}));
  const auto appender =
      format.open_appender(io::posix_file_system(), scratch / "store", {}).value();
  for (std::uint64_t number = 0; number < scaled(10'000); ++number) {
    ASSERT_TRUE(appender->append_line(probe_line(format, number)));
  }
  ASSERT_TRUE(appender->end_of_input() && appender->sync() && appender->close());

  std::ignore = format.seal(io::posix_file_system(), scratch / "store", {});

  std::vector<std::pair<std::string, bool>> commands = {
      // and whether the output repeats
      {"follow store --idle-exit 0", true},
      {"cat store", true},
      {"state store", true},
      {"diff store store", true},
      {"sql store 'select count(*) from state'", true},
      {"explain store", true},
      {"stats store", true},
      {"map store", true},
      {"info store", false},
      {"verify store", false},
      {"export store -o out.csv", false},
      {"export store -o out.arrow", false},
      {"export store -o out.sqlite", false},
      {"backup store -o out.backup", false},
      {"salvage store", false}};
  const std::map<std::string, std::vector<std::string>> of_format = {
      {"arena", {"get store @0"}},
      {"kladde", {"get store 1"}},
      {"tay", {"get store 5", "job list store"}},
      {"jss", {"get store 5", "plan store", "export store --table posts --to jsonl"}}};
  for (const std::string& words : of_format.at(GetParam())) {
    commands.emplace_back(words, true);
  }
  if (fs::exists(fs::path(VARVE_TEST_TOOL).parent_path() / "../lib/varve/libduckdb.so")) {
    commands.emplace_back("export store -o out.parquet", false);
    commands.emplace_back("sql --engine duckdb store 'select count(*) from log'", true);
  }
  // scripts/prove sweeps the limits densely.
  const auto stride = static_cast<unsigned>(from_environment("VARVE_LIMIT_STRIDE_MB", 80));
  unsigned shift = 0;
  unsigned results = 0;
  for (const auto& [words, repeats] : commands) {
    const std::string command = words + " --threads 4";
    const RunResult whole = run_within(0, command, scratch.path());
    ASSERT_EQ(whole.exit_code, 0) << command << ": " << whole.err;
    for (unsigned megabytes = 40 + shift; megabytes <= 200; megabytes += stride) {
      const RunResult run = run_within(megabytes, command, scratch.path());
      SCOPED_TRACE(command + " within " + std::to_string(megabytes) + " MB: " + run.err);
      if (run.exit_code == 0) {
        ++results;
        EXPECT_TRUE(!repeats || run.out == whole.out);
      } else {
        // 127 is the loader's. Neither a signal, nor damage (1, 2), nor a bug (70).
        EXPECT_TRUE(run.exit_code == 3 || run.exit_code == 74 || run.exit_code == 127)
            << run.exit_code;
        EXPECT_FALSE(run.err.empty());
      }
    }
    shift = (shift + 5) % stride;
  }
  EXPECT_GE(results, commands.size() / 2);
}

INSTANTIATE_TEST_SUITE_P(All, AddressSpaceLimit, ::testing::ValuesIn(k_format_names),
                         [](const auto& tested) { return tested.param; });

// Ends the process, with 0 if `step` returns true or throws std::bad_alloc once malloc fails.
template <class Step>
[[noreturn]] void exit_after_running_without_memory(Step step) {
  constexpr std::size_t k_max_taken_bytes = std::size_t{1} << 30;  // an emulator ignores the limit
  const rlimit none{0, 0};
  ::setrlimit(RLIMIT_AS, &none);
  std::size_t taken_bytes = 0;
  for (std::size_t size = 1 << 20; size > 0; size -= size > 1024 ? size / 2 : 8) {
    for (; taken_bytes < k_max_taken_bytes; taken_bytes += size) {
      if (void* volatile taken = std::malloc(size); taken == nullptr) {
        break;
      }
    }
  }
  try {
    std::_Exit(step() ? 0 : 1);
  } catch (const std::bad_alloc&) {
    std::_Exit(0);
  }
}

TEST(LibrariesWithoutMemory, GiveTheRightResultOrThrow) {
  if (address_sanitized() || thread_sanitized()) {
    GTEST_SKIP() << "the sanitizers end a process whose malloc fails";
  }
  const auto passes = ::testing::ExitedWithCode(0);
  const base::ByteSpan text = base::as_bytes("abc");
  const auto hash = [&]() noexcept { return base::sha256(text)[0] == std::byte{0xBA}; };
  EXPECT_EXIT(exit_after_running_without_memory(hash), passes, "");
  const auto pad = [] { return base::padded_json("{}").data() != nullptr; };
  EXPECT_EXIT(exit_after_running_without_memory(pad), passes, "");
  const arena::Key key{};
  const base::Bytes envelope = arena::seal_envelope(key, text, {}).value();
  base::Bytes plain(text.size());
  const auto decrypt = [&] { return arena::open_envelope(key, envelope, plain, {}); };
  EXPECT_EXIT(exit_after_running_without_memory(decrypt), passes, "");
}

}  // namespace
}  // namespace varve::test
