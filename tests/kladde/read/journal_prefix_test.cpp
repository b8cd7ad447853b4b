// SPDX-License-Identifier: MIT OR Apache-2.0
// "Journal prefix" of section 16: the journal cut and corrupted at every byte; and every bit of a
// small store flipped.
#include "kladde/commands/view.hpp"
#include "model/lost_records.hpp"
#include "tests/exhaustive/every_bit.hpp"
#include "tests/exhaustive/every_cut.hpp"
#include "tests/exhaustive/sight.hpp"
#include "tests/kladde/scripted.hpp"

namespace varve::kladde::test {
namespace {

using varve::test::BitLook;
using varve::test::CutLook;
using varve::test::Sight;

// A store whose journal of several pages stands at the end of the file.
struct JournalStore {
  Script script = Script("cfcccccccccccc", 41, {5, 900, 4000});
  io::simulated::Image image = image_after(empty_image(), script);
  base::Bytes bytes;
  std::vector<Place> ends;  // of each transaction
  Journal journal;

  JournalStore() {
    io::SimulatedFileSystem files(image, {});
    bytes = *files.get(k_path);
    const auto file = must(files.open_file(k_path, io::OpenMode::read));
    const Policy policy = Policy::strict(k_path);
    const auto world = must(load_world(*file, {}, policy));
    journal = must(read_journal(
        *file, *world, {}, policy,
        [&](const JournalTransaction& transaction, std::span<const Record>) -> Result<bool> {
          ends.push_back(transaction.end);
          return true;
        }));
  }
  // Transactions of the journal that end before a byte of the file, in the order of the stream.
  std::size_t whole_before(std::uint64_t offset) const {
    const auto order = [&](const Place& place) {
      const auto at = std::ranges::find(journal.pages, place.page) - journal.pages.begin();
      return static_cast<std::uint64_t>(at) * k_page_bytes + place.offset;
    };
    const Place here{static_cast<PageNumber>(offset / k_page_bytes),
                     static_cast<std::uint32_t>(offset % k_page_bytes)};
    return static_cast<std::size_t>(
        std::ranges::count_if(ends, [&](const Place& end) { return order(end) <= order(here); }));
  }
  // A checksum that loses only zeros is still intact.
  std::size_t intact_after_cut(std::uint64_t size) const {
    while (size % k_page_bytes != 0 && bytes[size] == std::byte{0}) {
      ++size;
    }
    return static_cast<std::size_t>(
        std::ranges::count_if(ends, [&](const Place& end) { return end.file_offset() <= size; }));
  }
  std::size_t whole_in_pages(std::uint64_t count) const {
    return static_cast<std::size_t>(
        std::ranges::count_if(ends, [&](const Place& end) { return end.page < count; }));
  }
};

TEST(JournalPrefix, CutAtEveryByte) {
  const JournalStore store;
  ASSERT_GE(store.journal.pages.size(), 2U);
  const std::uint64_t begin = store.journal.pages.front() * std::uint64_t{k_page_bytes};
  ASSERT_TRUE(std::ranges::is_sorted(store.journal.pages));
  ASSERT_EQ(store.bytes.size() / k_page_bytes, store.journal.pages.back() + 1);
  std::size_t last = 0;
  const auto report = varve::test::every_cut(
      store.image, k_path,
      [&](io::SimulatedFileSystem& files, std::uint64_t size) {
        CutLook look;
        const auto opened = open_strictly(files, k_path);
        look.verdict = opened ? "opens" : "refused";
        if (size < begin) {
          look.code = opened ? "" : opened.error().reason;
          return look;  // the cut takes pages of the world
        }
        const std::size_t whole = store.whole_in_pages(size / k_page_bytes);
        if (store.intact_after_cut(size) > whole) {  // opening would drop those of the partial page
          look.code = opened ? "" : opened.error().reason;
          EXPECT_EQ(look.code, word::partial_page) << size;
          return look;
        }
        EXPECT_TRUE(opened) << size;
        if (opened) {
          EXPECT_EQ(opened->journal.transactions, whole) << size;
          EXPECT_EQ(difference(opened->recovered, store.script.states[1 + whole]), "") << size;
          EXPECT_GE(whole, last);
          last = whole;
        }
        look.records = last;
        return look;
      },
      varve::test::scaled_sampling());
  EXPECT_EQ(report.sampled, varve::test::small_run());
  EXPECT_GE(last, 3U);
  EXPECT_TRUE(report.table("kladde: a journal at the end of the file, every cut")
                  .publish("kladde-journal-cut"));
}

TEST(JournalPrefix, CorruptedAtEveryByte) {
  const JournalStore store;
  std::size_t tried = 0;
  for (const PageNumber page : store.journal.pages) {
    for (std::uint64_t i = 0; i < k_page_bytes; i += varve::test::small_run() ? 16 : 1) {
      const std::uint64_t offset = std::uint64_t{page} * k_page_bytes + i;
      base::Bytes bytes = store.bytes;
      bytes[offset] ^= std::byte{0x41};
      const auto files = memory(bytes);
      const auto opened = open_strictly(*files, k_path);
      const std::size_t whole = store.whole_before(offset);
      ++tried;
      if (whole + 1 < store.ends.size()) {  // its successors prove that it was committed
        ASSERT_FALSE(opened) << offset;
        ASSERT_EQ(opened.error().reason, word::corrupt_transaction) << offset;
        continue;
      }
      ASSERT_TRUE(opened) << offset << ": " << opened.error().text();
      ASSERT_EQ(opened->journal.transactions, whole) << offset;
      ASSERT_EQ(difference(opened->recovered, store.script.states[1 + whole]), "") << offset;
    }
  }
  EXPECT_EQ(tried, store.journal.pages.size() * varve::test::scaled(k_page_bytes));
}

TEST(KladdeEveryBit, IsNoticedOrChangesNothing) {
  // A small store: two allocations, one of them in a data page, and a journal of one transaction.
  io::SimulatedFileSystem files;
  must(Store::create(files, k_path));
  {
    const auto store = must(Store::open(files, k_path));
    Transaction transaction;
    transaction.write(1, 0, base::as_bytes(std::string(100, 'x')));
    transaction.write(2, 0, base::as_bytes("inline"));
    must(store->commit(transaction));
    must(store->flush());
    transaction.clear();
    transaction.write(2, 2, base::as_bytes("JOURNAL"));
    must(store->commit(transaction));
  }
  files.settle();
  const Sight whole = varve::test::look_at(format(), files, k_path);
  const auto look = [&whole](io::SimulatedFileSystem& damaged) {
    BitLook seen = varve::test::bit_look(varve::test::look_at(format(), damaged, k_path), whole);
    // The format accepts a torn header, so the loss of one is a warning. It must name the header.
    if (seen.alarm == varve::test::BitAlarm::warning) {
      FindingList findings;
      must(must(format().open(damaged, k_path, {}))->verify({}, findings));
      EXPECT_TRUE(seen.fingerprint == whole.fingerprint() ||
                  std::ranges::count(findings.findings(), "header", &Finding::unit) != 0);
      if (std::ranges::any_of(findings.findings(), model::shows_lost_records)) {
        seen.alarm = varve::test::BitAlarm::damage;
      }
    }
    return seen;
  };
  const auto field_of = [](std::uint64_t offset) {
    static constexpr const char* k_pages[] = {"the older header", "the governing header",
                                              "a page that was let go of", "a data page",
                                              "the journal"};
    return std::string(k_pages[offset / k_page_bytes]);
  };
  const auto report =
      varve::test::every_bit(files.image(), k_path, look, field_of, varve::test::scaled_sampling());
  // Only the journal's last transaction can vanish without a word: nothing tells it from stale
  // bytes (a note says that something stands there). A header's flip may look like a torn write.
  for (const auto& [field, count] : report.unprotected_by_field) {
    if (field != "the journal") {
      EXPECT_EQ(field, "the governing header");
      EXPECT_EQ(report.warned_by_field.at(field), count);
    }
  }
  EXPECT_GT(report.noticed, 0U);
  EXPECT_TRUE(report.table("kladde: a small store, every bit").publish("kladde-every-bit"));
}

}  // namespace
}  // namespace varve::kladde::test
