// SPDX-License-Identifier: MIT OR Apache-2.0
#include "model/entries.hpp"

#include <gmock/gmock.h>

#include "tests/support.hpp"

namespace varve::model {
namespace {

constexpr EntryRule k_test_entries[] = {
    {"log-*", EntryKind::log},
    {"index", EntryKind::cache, EntryRule::unchecked},
    {"tenants", EntryKind::log, EntryRule::folder},
    {"tenants/*", EntryKind::log, EntryRule::store},
};

TEST(StoreEntries, ARuleCoversItsContentsUnlessItIsAFolder) {
  EXPECT_EQ(kind_of(k_test_entries, "index/a/b"), EntryKind::cache);
  EXPECT_EQ(kind_of(k_test_entries, "index2"), EntryKind::unknown);
  EXPECT_EQ(kind_of(k_test_entries, "other/log-1"), EntryKind::unknown);
  EXPECT_EQ(kind_of(k_test_entries, "tenants/a/index/rows"), EntryKind::cache);
  EXPECT_EQ(kind_of(k_test_entries, "tenants/a/notes"), EntryKind::unknown);
}

TEST(StoreEntries, ListingDescendsIntoFoldersAndStoresOnly) {
  const varve::test::ScratchDirectory scratch;
  for (const char* path : {"s/log-1", "s/index/rows", "s/mine/a", "s/tenants/a/log-1",
                           "s/tenants/a/notes", "s/tenants/stray"}) {
    std::filesystem::create_directories((scratch / path).parent_path());
    varve::test::write_file(scratch / path, "");
  }
  const auto entries =
      list_store_entries(**io::posix_file_system().open_directory(scratch / "s"), k_test_entries);
  ASSERT_TRUE(entries);
  std::vector<std::string> seen;
  for (const StoreEntry& entry : *entries) {
    seen.push_back(entry.path + (entry.checked ? "" : " unchecked"));
  }
  EXPECT_THAT(seen,
              testing::ElementsAre("index unchecked", "log-1", "mine unchecked", "tenants/a/log-1",
                                   "tenants/a/notes unchecked", "tenants/stray unchecked"));
}

}  // namespace
}  // namespace varve::model
