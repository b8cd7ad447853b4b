// SPDX-License-Identifier: MIT OR Apache-2.0
// The fill of an archive: segments that were sealed after the backup, the overlay, and the cost.
#include <gmock/gmock.h>

#include "jss/read/segment_file.hpp"
#include "tests/damage/counting_files.hpp"
#include "tests/repair/fill_stores.hpp"

namespace varve::test {
namespace {

using ::testing::HasSubstr;

// Segment 1 is active in the copy. Since then it has gained `later` rows, and a compaction has
// dropped one of its posts.
class FillUnsealed : public ::testing::Test {
 protected:
  void live(std::uint64_t later) {
    store.append_segment(3);
    store.append(10);
    copy = store.back_up();
    store.append_segment(later);
    store.delete_post(6);
    store.append_segment(4);
    done(store.format.compact(store.disk, store.k_path, store.writing()));
    state = store.rows(Face::state);
    segment = store.segment(1);
  }
  void expect_complete() {
    const SalvageReport report = store.fill(copy);
    EXPECT_TRUE(is_filled_completely(report)) << report.detail.text();
    EXPECT_EQ(store.rows(Face::state), state);
    EXPECT_TRUE(store.is_clean(store.disk));
  }

  FillStore store{"jss"};
  std::string copy;
  std::string segment;
  std::optional<std::vector<std::string>> state;
};

TEST_F(FillUnsealed, JoinsTheCopysBlocksWithTheStoresLaterOnes) {
  live(6);
  store.zero(segment, 256, 700);
  expect_complete();
}

TEST_F(FillUnsealed, SealsACopyThatHasAllRows) {
  live(0);
  done(store.disk.erase(segment));
  expect_complete();
}

TEST_F(FillUnsealed, HidesNoLossAfterTheCopy) {
  live(6);
  const std::uint64_t copied_bytes = store.content(copy + "/seg_0000000001.jss").size();
  store.zero(segment, 256, copied_bytes + 100);
  const SalvageReport report = store.fill(copy);
  EXPECT_FALSE(is_filled_completely(report));
  EXPECT_THAT(store.content(std::string(store.k_path) + "/varve-gaps.jsonl"), HasSubstr("first"));
}

TEST_F(FillUnsealed, TakesAPartOnlyOnRequestAndListsTheRestAsAGap) {
  live(6);
  done(store.disk.erase(segment));
  done(store.fill(store.disk, {{"fill-from", copy}, {"fill-unproven", "1"}}));
  EXPECT_EQ(store.rows(Face::log)->size(), 4U + 10 + 5);
  EXPECT_THAT(store.content(std::string(store.k_path) + "/varve-gaps.jsonl"),
              HasSubstr(R"("first":15,"last":20)"));
}

TEST_F(FillUnsealed, TakesNothingFromAnAbandonedHistory) {
  store.append_segment(3);
  const std::string common = store.back_up();
  store.append(10);
  const std::string abandoned = store.back_up();
  store.restore(common);
  store.append_segment(10);
  store.append_segment(4);
  done(store.format.compact(store.disk, store.k_path, store.writing()));
  done(store.disk.erase(store.segment(1)));
  EXPECT_THAT(fill_list(store.fill(abandoned), "filled"), ::testing::IsEmpty());
}

// The compaction has shortened the segment, so the copy's last blocks lie where its footer is.
TEST_F(FillUnsealed, PutsNoBlockInThePlaceOfAFooter) {
  store.append_segment(3);
  store.append(12);
  copy = store.back_up();
  store.append_segment(2);
  for (std::uint64_t post = 11; post <= 16; ++post) {
    store.delete_post(post);
  }
  store.append_segment(2);
  done(store.format.compact(store.disk, store.k_path, store.writing()));
  const std::string bytes = store.content(store.segment(1));
  const auto head = jss::parse_head(base::as_bytes(bytes), bytes.size(), "");
  store.zero(store.segment(1), head.header.footer_offset - 510, 400);
  const auto report = done(store.fill(store.disk, {{"fill-from", copy}, {"fill-unproven", "1"}}));
  EXPECT_FALSE(is_filled_completely(report));
  EXPECT_THAT(fill_list(report, "filled"), ::testing::IsEmpty());
  EXPECT_THAT(store.content(std::string(store.k_path) + "/varve-gaps.jsonl"), HasSubstr("first"));
  EXPECT_TRUE(store.is_clean(store.disk));
}

model::Patch patch_of(std::uint64_t offset, std::uint64_t length, char letter) {
  return {offset, length, [letter](std::span<std::byte> out, std::uint64_t) {
            std::ranges::fill(out, static_cast<std::byte>(letter));
            return Result<void>();
          }};
}

std::string text_through(model::Overlay& overlay, const std::string& path) {
  const auto file = done(overlay.open_file(path, io::OpenMode::read));
  std::string text(done(file->identity()).size_bytes, '?');
  done(file->read_at(std::as_writable_bytes(std::span(text)), 0));
  return text;
}

TEST(Overlay, AFileThatIsReplacedKeepsNoneOfItsBytes) {
  io::SimulatedFileSystem disk;
  done(disk.put("/file", base::as_bytes(std::string("12345678"))));
  model::Overlay overlay(disk);
  done(overlay.add("/file", patch_of(2, 2, 'a')));
  EXPECT_EQ(text_through(overlay, "/file"), "12aa5678");
  model::Patch whole = patch_of(0, 1, 'b');
  whole.replaces_file = true;
  whole.min_file_bytes = 3;
  done(overlay.add("/file", whole));
  EXPECT_EQ(text_through(overlay, "/file"), std::string("b\0\0", 3));
  overlay.keep_patches(0);
  EXPECT_EQ(text_through(overlay, "/file"), "12345678");
}

// A second source must not take the first one's filled segment for the damaged file.
TEST(Overlay, AFilledSegmentIsNotRememberedAsIntact) {
  FillStore store("jss");
  store.append_segment(9);
  store.append_segment(3);
  const std::string copy = store.back_up();
  store.zero(store.segment(0), 512, 64);
  SalvageRequest request{&store.environment, 1, 1U << 30, {}, {}, {{"fill-from", copy}}};
  model::remember_intact_files(request);
  const auto filled = model::SalvageSource::open(store.format, store.disk, store.k_path, request);
  EXPECT_TRUE(done(filled)->outcome().is_complete);
  FindingList findings;
  EXPECT_NE(done(store.format.salvage(store.disk, store.k_path, request, findings)).lost.bytes, 0U);
}

}  // namespace
}  // namespace varve::test
