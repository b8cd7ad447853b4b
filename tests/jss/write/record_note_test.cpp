// SPDX-License-Identifier: MIT OR Apache-2.0
// When a repair doubts the recorder's note that it takes from a backup.
#include "jss/write/record_note.hpp"

#include <gtest/gtest.h>

#include "base/note_text.hpp"

namespace varve::jss {
namespace {

std::string note_with_members(const std::string& members) {
  return base::with_checksum(R"({"schema":"varve.record-note/1",)" + members + "}");
}

TEST(JssRecordNote, ACopyIsMarkedIfTheLostNoteMayHaveDiffered) {
  const std::string copied = note_with_members(R"("seq_offset":1)");
  const std::string marked = note_with_members(R"("seq_offset":1,"may_be_outdated":true)");
  EXPECT_EQ(marked_as_outdated(copied, ""), marked);
  EXPECT_EQ(marked_as_outdated(copied, copied.substr(0, 20)), marked);
  EXPECT_EQ(marked_as_outdated(copied, note_with_members(R"("seq_offset":2)").substr(1)), marked);
  EXPECT_EQ(marked_as_outdated(marked, ""), std::nullopt);
}

TEST(JssRecordNote, ACopyIsNotMarkedIfOnlyOneByteOfTheSameNoteIsWrong) {
  const std::string copied = note_with_members(R"("seq_offset":1)");
  for (std::size_t offset = 0; offset < copied.size(); ++offset) {
    std::string damaged = copied;
    damaged[offset] = '?';
    EXPECT_EQ(marked_as_outdated(copied, damaged), std::nullopt) << offset;
  }
}

}  // namespace
}  // namespace varve::jss
