// SPDX-License-Identifier: MIT OR Apache-2.0
// `salvage --replace` for every format.
#include <algorithm>
#include <map>

#include "engine/replace/salvage_in_place.hpp"
#include "kladde/codec/record_count.hpp"
#include "tests/exhaustive/every_call.hpp"
#include "tests/sim/fixed_environment.hpp"
#include "tests/support.hpp"

namespace varve::test {
namespace {

constexpr std::string_view k_replace_marker = "00000001-text-of-the-last-record";
constexpr const char* k_replaced = "/data/store";
constexpr const char* k_kept_original = "/data/store.before-salvage-20240101T000000Z";

class Replace : public ::testing::TestWithParam<const char*> {
 protected:
  // Two records, each synced by itself. Returns the appender, still open.
  std::unique_ptr<Appender> fill(io::FileSystem& files, const std::string& path) const {
    WriteRequest request;
    if (format.name() == "arena") {
      request.options = {{"format-version", "3"}};
    }
    EXPECT_TRUE(format.init(files, path, request));
    auto appender = format.open_appender(files, path, {}).value();
    for (std::uint64_t number = 0; number < 2; ++number) {
      const std::string text = number == 0 ? "00000000-first" : std::string(k_replace_marker);
      EXPECT_TRUE(appender->append_line(format.probe_record(number, text).value().line));
      EXPECT_TRUE(appender->sync());
    }
    return appender;
  }

  // Changes the last byte that is not zero in the largest file, which is the log.
  void damage_last_record(io::FileSystem& files, const std::string& path) const {
    std::string log = path;
    while (files.identity_of(log).value().type == io::FileType::directory) {
      const auto entries = files.open_directory(log).value()->list().value();
      log += '/' + std::ranges::max(entries, {}, [](const io::DirectoryEntry& entry) {
                     return std::pair(entry.identity.type == io::FileType::directory,
                                      entry.identity.size_bytes);
                   }).name;
    }
    const auto file = files.open_file(log, io::OpenMode::read_write).value();
    std::vector<std::byte> bytes(std::size_t{1} << 16);
    bytes.resize(file->read_at(bytes, 0).value());
    while (bytes.back() == std::byte{0}) {
      bytes.pop_back();
    }
    if (format.name() == "kladde") {
      bytes.resize(bytes.size() - kladde::k_record_count_bytes);  // which readers may ignore
    }
    bytes.back() ^= std::byte{0x55};
    ASSERT_TRUE(file->write_at(std::span(bytes).last(1), bytes.size() - 1));
  }

  Result<SalvageReport> replace(io::FileSystem& files) const {
    io::FixedEnvironment environment;
    SalvageRequest request;
    request.environment = &environment;
    request.threads = 1;
    FindingList findings;
    return model::salvage_in_place(format, files, k_replaced, request, findings);
  }

  // The verdict, and whether a salvage would leave anything out; "absent" if nothing is there.
  std::string condition(io::FileSystem& files, const std::string& path) const {
    if (!files.identity_of(path)) {
      return "absent";
    }
    SalvageRequest request;
    request.threads = 1;
    FindingList findings;
    const auto report = format.salvage(files, path, request, findings);
    return !report ? report.error().text()
           : report->verdict == Verdict::clean && report->missing_bytes() == 0 ? "clean"
                                                                               : "broken";
  }

  io::simulated::Image broken_image() const {
    io::SimulatedFileSystem files;
    EXPECT_TRUE(files.add_directory("/data"));
    EXPECT_TRUE(fill(files, k_replaced)->close());
    damage_last_record(files, k_replaced);
    EXPECT_EQ(condition(files, k_replaced), "broken");
    return files.image();
  }

  const Format& format = *find_format(GetParam());
};

TEST_P(Replace, TheProgramKeepsTheOriginalAndTheModes) {
  const ScratchDirectory scratch;
  const fs::path store = scratch / "store";
  ASSERT_TRUE(fill(io::posix_file_system(), store)->close());
  const std::string healthy = tree_snapshot(store.parent_path());
  EXPECT_EQ(run_tool({"salvage", "--replace", store}).exit_code, 0);
  EXPECT_EQ(tree_snapshot(store.parent_path()), healthy);
  EXPECT_EQ(run_tool({"salvage", "--replace", store, "-o", scratch / "new"}).exit_code, 64);

  damage_last_record(io::posix_file_system(), store);
  std::map<fs::path, fs::perms> modes = {{store, {}}};
  if (fs::is_directory(store)) {
    for (const auto& entry : fs::recursive_directory_iterator(store)) {
      modes[entry.path()] = {};
    }
  }
  for (auto& [path, mode] : modes) {
    mode = fs::is_directory(path) ? fs::perms{0750} : fs::perms{0640};
    fs::permissions(path, mode);
  }
  const io::FileIdentity original = io::posix_file_system().identity_of(store).value();
  EXPECT_EQ(run_tool({"salvage", "--replace", "--max-loss", "0", store}).exit_code, 2);
  const auto run = run_tool({"salvage", "--replace", store});
  const std::string_view label = "\noriginal: ";
  const std::size_t at = run.out.find(label);
  ASSERT_NE(at, std::string::npos) << run.out << run.err;
  const std::string kept =
      run.out.substr(at + label.size(), run.out.find('\n', at + 1) - at - label.size());
  const io::FileIdentity now = io::posix_file_system().identity_of(kept).value();
  EXPECT_TRUE(now.same_object(original));
  EXPECT_EQ(now.modified_ns, original.modified_ns);
  EXPECT_EQ(run_tool({"verify", store}).exit_code, 0);
  EXPECT_EQ(run_tool({"recover", store}).exit_code, 0);
  EXPECT_NE(run_tool({"cat", store}).out + run_tool({"state", store}).out, "");
  for (const auto& [path, mode] : modes) {
    EXPECT_TRUE(!fs::exists(path) || path.extension() == ".lock" ||
                fs::status(path).permissions() == mode)
        << path;
  }
}

TEST_P(Replace, IsRefusedWhileAWriterHasTheStore) {
  io::SimulatedFileSystem files;
  ASSERT_TRUE(files.add_directory("/data"));
  const auto writer = fill(files, k_replaced);
  damage_last_record(files, k_replaced);
  const std::uint64_t before = files.hash();
  EXPECT_EQ(replace(files).error().code, ErrorCode::locked);
  EXPECT_EQ(files.hash(), before);
}

TEST_P(Replace, NoWriterGetsInMeanwhile) {
  io::SimulatedFileSystem files(broken_image(), {});
  std::optional<ErrorCode> refusal;
  files.set_hook([&](const io::Call& call) {
    if (!refusal && call.kind == io::CallKind::rename) {
      const auto writer = format.open_appender(files, k_replaced, {});
      refusal = writer ? ErrorCode::io : writer.error().code;
    }
  });
  EXPECT_TRUE(replace(files));
  EXPECT_EQ(refusal, ErrorCode::locked);
}

TEST_P(Replace, WorksWhereNamesCannotBeExchanged) {
  io::SimulatedFileSystem::Options options;
  options.mount = io::Mount::nfs;
  io::SimulatedFileSystem files(broken_image(), options);
  const auto report = replace(files);
  ASSERT_TRUE(report) << report.error().text();
  EXPECT_EQ(condition(files, k_replaced), "clean");
  EXPECT_EQ(condition(files, k_kept_original), "broken");
  EXPECT_TRUE(files.identity_of(report->lost_and_found + "/salvage.json"));
}

TEST_P(Replace, EveryCrashAndFailureLeavesTheOldStoreOrTheNew) {
  const io::simulated::Image image = broken_image();
  const auto run = [&](io::SimulatedFileSystem& files, Promises& promises) {
    promises.acknowledge(replace(files) ? 1 : 0);
  };
  const auto check = [&](io::SimulatedFileSystem& files, const Claim& claim) -> std::string {
    const std::string store = condition(files, k_replaced);
    const bool replaced = store == "clean" && condition(files, k_kept_original) == "broken";
    return replaced || (store == "broken" && claim.owed() == 0) ? "" : "the store is " + store;
  };
  io::CrashOptions few;
  few.max_candidates = 8;
  const CrashOutcome crashes = every_crash(image, run, check, few);
  EXPECT_EQ(crashes.problems, 0U) << crashes.first_problem;
  CallOptions calls;
  calls.calls = io::k_changing_calls;
  calls.kinds = {io::FaultKind::io_error};
  calls.crash_candidates = 2;
  const CallOutcome failures = every_call(image, run, check, calls);
  EXPECT_GT(failures.runs, 20U);
  EXPECT_EQ(failures.problems, 0U) << failures.first_problem;
  EXPECT_TRUE(publish_row("all formats: salvage in place", GetParam(), crashes));
  EXPECT_TRUE(publish_row("all formats: salvage in place", GetParam(), failures));
}

INSTANTIATE_TEST_SUITE_P(Formats, Replace, ::testing::Values("arena", "kladde", "tay", "jss"));

}  // namespace
}  // namespace varve::test
