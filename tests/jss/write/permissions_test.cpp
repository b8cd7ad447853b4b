// SPDX-License-Identifier: MIT OR Apache-2.0
// What the system forbids to the owner of a store, and what must go on all the same.
#include <sys/stat.h>

#include "tests/acting_as.hpp"
#include "tests/jss/crash_support.hpp"

namespace varve::jss::test {
namespace {

class JssPermissions : public ::testing::Test {
 protected:
  static constexpr uid_t k_service = 65534;

  std::string path(const std::string& name) const { return (scratch / name).string(); }
  void make(const std::string& name, std::uint64_t last, bool seal) {
    ASSERT_TRUE(Writer::create(files, path(name)));
    auto writer = Writer::open(files, path(name), crash_options());
    ASSERT_TRUE(writer && append_until(**writer, last));
    ASSERT_TRUE(seal ? (*writer)->seal().has_value() : (*writer)->close().has_value());
  }
  void give(const std::string& name, mode_t mode) const {
    if (::geteuid() == 0) {
      ASSERT_EQ(::chown(path(name).c_str(), k_service, k_service), 0);
    }
    ASSERT_EQ(::chmod(path(name).c_str(), mode), 0);
  }

  varve::test::ScratchDirectory scratch;
  io::FileSystem& files = io::posix_file_system();
};

TEST_F(JssPermissions, AnArchiveOfReadOnlySegmentsIsAppendedTo) {
  make("archive", 4, true);
  give(".", 0755);
  give("archive", 0755);
  give("archive/seg_0000000000.jss", 0444);
  const varve::test::ActingAs service(k_service, k_service);
  for (const std::uint64_t last : {8, 12}) {
    auto writer = Writer::open(files, path("archive"), crash_options());
    ASSERT_TRUE(writer) << writer.error().text();
    ASSERT_TRUE(append_until(**writer, last));
    const auto closed = (*writer)->close();
    ASSERT_TRUE(closed) << closed.error().text();
  }
  EXPECT_EQ(Sight::of(files, path("archive")).lines, crash_lines(12));
}

TEST_F(JssPermissions, ATornFileIsRecoveredWhereNothingCanBeSavedBesideIt) {
  make("events.jss", 8, false);
  const auto whole = varve::test::fs::file_size(path("events.jss"));
  varve::test::fs::resize_file(path("events.jss"), whole - 5);
  give("events.jss", 0644);
  ASSERT_EQ(::chmod(path(".").c_str(), 0555), 0);
  {
    const varve::test::ActingAs service(k_service, k_service);
    const auto report = format().recover(files, path("events.jss"), {});
    ASSERT_TRUE(report) << report.error().text();
    ASSERT_EQ(report->actions.size(), 2U);
    EXPECT_EQ(report->actions[0].what,
              "could not save a copy in events.jss.lost+found: mkdir: Permission denied");
    EXPECT_EQ(report->actions[1].what, "truncate");
    EXPECT_EQ(Sight::of(files, path("events.jss")).lines, crash_lines(4));
  }
  ASSERT_EQ(::chmod(path(".").c_str(), 0755), 0);
}

}  // namespace
}  // namespace varve::jss::test
