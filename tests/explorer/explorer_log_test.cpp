// SPDX-License-Identifier: MIT OR Apache-2.0
// The log that the guide recommends: standalone, in use, and past its first drop.
#include <string>
#include <vector>

#include "base/bytes.hpp"
#include "tests/explorer/explorer_support.hpp"
#include "varve/arena.hpp"

namespace varve::serve::test {
namespace {

using varve::test::ask;
using varve::test::Told;

// Has the records 120 to 302. The writer stays open, and has not synced the last one.
std::unique_ptr<arena::Journal> outbox_in_use(const std::string& path) {
  arena::JournalOptions options;
  options.standalone = true;
  auto log = arena::Journal::open_or_create(io::posix_file_system(), path, options).value();
  for (int number = 0; number < 303; ++number) {
    const std::string text = "invoice " + std::to_string(number);
    const base::ByteSpan record = base::as_bytes(text);
    EXPECT_TRUE(log->append_numbered({&record, 1}, arena::Durability::written));
    if (number == 200) {
      EXPECT_TRUE(log->drop_before_number(120));
    }
  }
  return log;
}

TEST(ExplorerLog, ShowsTheRecordsOfAStandaloneLog) {
  const varve::test::ScratchDirectory scratch;
  const std::string path = scratch / "outbox";
  const auto writer = outbox_in_use(path);
  const auto explorer = varve::test::explore(path);
  const Told newest =
      ask(*explorer, "/api/outbox/records", {{"reverse", "1"}, {"numbers", "1"}, {"limit", "500"}});
  ASSERT_EQ(newest.size("/rows"), 183U) << newest.text;
  EXPECT_EQ(newest.at("/rows/0/record/number"), "302");
  EXPECT_EQ(newest.at("/rows/182/record/number"), "120");
  EXPECT_EQ(newest.at("/verdict"), "clean");
  EXPECT_EQ(ask(*explorer, "/api/outbox/records").at("/rows/0/record/raw_len"), "11");
  const std::string place = "@" + newest.at("/rows/0/record/at/global");
  EXPECT_EQ(ask(*explorer, "/api/outbox/record", {{"key", place}}).at("/document/frame"), "182");

  const Told record = ask(*explorer, "/api/outbox/record", {{"key", "@number:120"}});
  EXPECT_EQ(record.at("/document/number"), "120");
  EXPECT_EQ(record.at("/document/frame"), "0");
  const Told older =
      ask(*explorer, "/api/outbox/records", {{"reverse", "1"}, {"f.number", "..121"}});
  EXPECT_EQ(older.size("/rows"), 2U);
  EXPECT_EQ(older.at("/rows/0/record/number"), "121");
}

}  // namespace
}  // namespace varve::serve::test
