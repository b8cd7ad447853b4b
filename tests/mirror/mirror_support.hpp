// SPDX-License-Identifier: MIT OR Apache-2.0
// An archive of four sealed segments, a server for it, and a place for its mirror.
#pragma once

#include <algorithm>
#include <filesystem>
#include <string>
#include <vector>

#include "mirror/mirror.hpp"
#include "mirror/mirror_directory.hpp"
#include "tests/remote/remote_support.hpp"

namespace varve::serve::test {

namespace fs = std::filesystem;

class MirrorTest : public ::testing::Test {
 protected:
  MirrorOptions small_parts() const {
    MirrorOptions options;
    options.part_bytes = 8 << 10;
    return options;
  }

  Result<MirrorReport> try_mirror(MirrorOptions options) {
    VARVE_ASSIGN(const auto mirror,
                 Mirror::open(io::posix_file_system(), io::system_environment(), server_.url(),
                              copy_.string(), quick_options(), std::move(options)));
    return mirror->round();
  }
  MirrorReport mirror(MirrorOptions options) {
    auto report = try_mirror(std::move(options));
    EXPECT_TRUE(report) << report.error().text();
    return report ? *std::move(report) : MirrorReport{};
  }
  MirrorReport mirror() { return mirror(small_parts()); }

  // The sealed segments of both are the same files.
  void expect_same() {
    for (const std::string& name : names()) {
      ASSERT_TRUE(fs::exists(copy_ / name)) << name;
      EXPECT_EQ(varve::test::read_file(copy_ / name), varve::test::read_file(archive_ / name))
          << name;
    }
    EXPECT_EQ(varve::test::run_tool({"verify", copy_.string()}).exit_code, 0);
  }
  static std::vector<std::string> names() {
    return {"seg_0000000000.jss", "seg_0000000001.jss", "seg_0000000002.jss", "seg_0000000003.jss"};
  }
  std::vector<std::string> left_in_work() const {
    std::vector<std::string> out;
    for (const auto& entry : fs::directory_iterator(copy_ / k_mirror_work_directory)) {
      out.push_back(entry.path().filename().string());
    }
    std::ranges::sort(out);
    return out;
  }
  std::uint64_t bytes_of_all() const {
    std::uint64_t out = 0;
    for (const std::string& name : names()) {
      out += fs::file_size(archive_ / name);
    }
    return out;
  }

  ScratchDirectory scratch_;
  fs::path archive_ = make_archive(scratch_ / "archive");
  fs::path copy_ = scratch_ / "copies" / "a";
  ArchiveServer server_{archive_};
};

}  // namespace varve::serve::test
