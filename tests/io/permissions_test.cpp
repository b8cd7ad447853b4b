// SPDX-License-Identifier: MIT OR Apache-2.0
// The kernel judges what a list permits: each test asks it as several users, before and after.
#include "io/permissions.hpp"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/xattr.h>

#include <random>

#include "io/access.hpp"
#include "io/take_after.hpp"
#include "tests/acting_as.hpp"
#include "varve/warning.hpp"

namespace varve::io {
namespace {

constexpr uid_t k_owner = 5000;
constexpr uid_t k_maker = 5001;
constexpr uid_t k_named = 5002;
constexpr uid_t k_unnamed = 5003;
constexpr gid_t k_old_group = 6000;
constexpr gid_t k_makers_group = 6001;
constexpr gid_t k_named_group = 6002;
constexpr gid_t k_other_group = 6003;

class AccessList : public ::testing::Test {
 protected:
  void SetUp() override {
    home = posix_file_system().open_directory(scratch.path().string()).value();
    ASSERT_EQ(::chmod(path(".").c_str(), 0755), 0);
    if (::geteuid() != 0 || !put("old", {6, 0, 0, 4, {{k_named, 4}}})) {
      GTEST_SKIP() << "needs root and a file system with access control lists";
    }
    warnings.clear();
    set_warning_handler(
        [](std::string_view, std::string_view message) { warnings.emplace_back(message); });
  }
  void TearDown() override { set_warning_handler(nullptr); }

  std::string path(const char* name) const { return (scratch / name).string(); }
  bool put(const char* name, const Permissions& permissions) const {
    const std::string value = permissions.attribute();
    return home->open_file(name, OpenMode::create) &&
           ::chown(path(name).c_str(), k_owner, k_old_group) == 0 &&
           ::setxattr(path(name).c_str(), "system.posix_acl_access", value.data(), value.size(),
                      0) == 0;
  }
  // One bit for each user, group and right.
  std::uint64_t granted(const char* name) const {
    const int directory = ::open(path(".").c_str(), O_PATH | O_CLOEXEC);
    std::uint64_t bits = 0;
    for (const uid_t user : {k_named, k_unnamed}) {
      for (const gid_t group : {k_old_group, k_makers_group, k_named_group, k_other_group}) {
        const varve::test::ActingAs acting(user, group);
        for (const int right : {R_OK, W_OK}) {
          bits = bits << 1 | (::faccessat(directory, name, right, AT_EACCESS) == 0 ? 1U : 0U);
        }
      }
    }
    ::close(directory);
    return bits;
  }
  Result<void> replace_as_maker() const {
    std::ignore = home->remove_file("made");
    const auto made = home->open_file("made", OpenMode::create_exclusive).value();
    EXPECT_EQ(::chown(path("made").c_str(), k_maker, k_makers_group), 0);
    const varve::test::ActingAs acting(k_maker, k_makers_group);
    return take_after(*made, *home, "old", MadeFor::reading);
  }

  static inline std::vector<std::string> warnings;
  varve::test::ScratchDirectory scratch;
  std::unique_ptr<Directory> home;
};

TEST_F(AccessList, NobodyGainsWhereTheListOrTheGroupIsLost) {
  std::mt19937 random(3);
  const auto rights = [&] { return static_cast<std::uint32_t>(random() % 4 * 2); };
  for (int round = 0; round < 300; ++round) {
    Permissions old{6, rights(), rights()};
    if (round % 4 != 0) {
      old.mask = rights();
      old.users = {{k_named, rights()}};
      old.groups = {{k_old_group + round % 3, rights()}};
    }
    ASSERT_TRUE(put("old", old));
    ASSERT_EQ(access_of(*home, "old")->permissions, old);
    ASSERT_TRUE(put("plain", old.without_list()));
    EXPECT_EQ(granted("plain") & ~granted("old"), 0U) << round;
    if (replace_as_maker()) {
      EXPECT_EQ(granted("made") & ~granted("old"), 0U) << round;
    }
  }
}

TEST_F(AccessList, AListAdmitsTheOwnerAndGroupThatCouldNotBeSet) {
  ASSERT_TRUE(put("old", {6, 4, 0, 4, {{k_named, 6}}}));
  ASSERT_TRUE(replace_as_maker());
  EXPECT_EQ(access_of(*home, "made")->permissions,
            (Permissions{6, 0, 0, 6, {{k_owner, 6}, {k_named, 4}}, {{k_old_group, 4}}}));
  EXPECT_TRUE(warnings.empty());
}

TEST_F(AccessList, AGroupThatLosesItsRightsIsReportedOnce) {
  ASSERT_TRUE(put("old", {6, 6, 4}));
  ASSERT_TRUE(replace_as_maker());
  ASSERT_TRUE(replace_as_maker());
  ASSERT_EQ(warnings.size(), 1U);
  EXPECT_TRUE(warnings.front().starts_with("the group 6000 could not be kept"));
}

// The group's bits of the directory are a mask too.
TEST_F(AccessList, AWriterOfTheDirectoryIsNotTakenForItsGroup) {
  const std::string shared = Permissions{7, 5, 0, 7, {{k_named, 7}}}.attribute();
  ASSERT_EQ(
      ::setxattr(path(".").c_str(), "system.posix_acl_access", shared.data(), shared.size(), 0), 0);
  ASSERT_TRUE(put("old", {4, 4, 0, 4, {{k_named, 6}}}));  // after chmod a-w
  const auto made = home->open_file("made", OpenMode::create_exclusive).value();
  ASSERT_TRUE(take_after(*made, *home, "old", MadeFor::writing));
  EXPECT_EQ(access_of(*home, "made")->permissions, (Permissions{6, 4, 0, 6, {{k_named, 6}}}));
}

TEST(Permissions, AMalformedAttributeIsRefused) {
  const std::string valid = Permissions{6, 0, 0, 4, {{k_named, 4}}}.attribute();
  ASSERT_TRUE(Permissions::of_attribute(valid));
  for (const std::string& bad : {std::string(), valid + 'x', '\3' + valid.substr(1),
                                 valid + std::string(8, '\3'), valid.substr(0, 20)}) {
    EXPECT_FALSE(Permissions::of_attribute(bad));
  }
}

}  // namespace
}  // namespace varve::io
