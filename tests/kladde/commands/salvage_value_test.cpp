// SPDX-License-Identifier: MIT OR Apache-2.0
// Salvage of a document that is damaged in each of its pages in turn.
#include "model/consequences.hpp"
#include "tests/kladde/salvaging.hpp"
#include "varve/kladde_document.hpp"

namespace varve::kladde::test {
namespace {

enum class Rank : std::uint8_t { low = 1, high = 2 };  // zero is invalid
VARVE_KLADDE_ENUM(Rank, low, high)

struct Club {
  std::string motto;
  std::map<std::string, std::pair<Rank, std::string>> members;
  std::vector<std::string> minutes;
  PackedVector<std::uint32_t> dues;
  std::array<std::uint64_t, 12> totals{};
  Rank rank = Rank::high;
  VARVE_KLADDE_CHECKED_STRUCT(Club, motto, members, minutes, dues, totals, rank)
  bool operator==(const Club&) const = default;
};

class DocumentSalvage : public ::testing::Test {
 protected:
  DocumentSalvage() {
    io::SimulatedFileSystem files({nullptr, false});
    auto document = must(Document<Club>::create(files, k_path));
    for (unsigned i = 0; i < 600; ++i) {
      club_.motto += "\u20AC\u20AC\u20AC";
      club_.members["m" + std::to_string(i)] = {Rank::high, club_.motto.substr(0, 3 * (i % 60))};
      club_.minutes.push_back(std::to_string(i).append(i % 100, 'm'));
      club_.dues.insert(club_.dues.end(), 4, 100'000 + i);
    }
    club_.totals.fill(7);
    must(document.root().set(club_));
    must(document.flush());
    for (unsigned i = 0; i < 600; i += 3) {
      must(document.root().field(&Club::minutes).at(i).set(club_.minutes[i] += "!"));
    }
    must(document.close());
    bytes_ = files.get(k_path).value();
  }

  // Checks that the copy is clean only if it opens.
  static std::pair<Json, std::optional<Club>> salvage(const base::Bytes& damaged,
                                                      const model::WayOptions& options = {}) {
    const auto files = memory(damaged);
    SalvageRequest request;
    request.target = "/new";
    request.options = options;
    FindingList findings;
    const SalvageReport report = must(kladde().salvage(*files, k_path, request, findings));
    const Verdict verdict =
        must(must(kladde().open(*files, "/new", {}))->verify({}, findings)).verdict;
    auto opened = Document<Club>::open(*files, "/new");
    EXPECT_TRUE(opened || verdict == Verdict::damaged);
    return {report.detail, opened ? std::optional(must(opened->root().get())) : std::nullopt};
  }

  // The original without what the report names. Entries whose keys are lost are taken from `found`.
  Club without(const Json& detail, const Club& found) const {
    Club club = club_;
    std::uint64_t nameless = 0;
    const Json* const values = detail.find("damaged_values");
    for (std::size_t i = values != nullptr ? values->as_array()->size() : 0; i-- > 0;) {
      const Json& value = (*values->as_array())[i];
      const std::string path = *value.find("path")->as_text();
      const std::string last = path.substr(path.rfind('/') + 1);
      if (*value.find("part")->as_text() == "unknown_keys") {
        nameless = *value.find("count")->as_uint64();
      } else if (path.starts_with("/members/")) {
        EXPECT_EQ(club.members.erase(last), 1U);
      } else if (path.starts_with("/minutes/")) {
        club.minutes.erase(club.minutes.begin() + std::stoi(last));
      } else if (path.starts_with("/dues/")) {
        club.dues.resize(std::stoul(last));
      } else if (path.starts_with("/totals/")) {
        club.totals.at(std::stoul(last)) = 0;
      } else if (last == "rank") {
        club.rank = Rank::low;
      } else if (last == "motto") {
        club.motto = {};
      } else if (last == "members") {
        club.members = {};
      } else if (last == "minutes") {
        club.minutes = {};
      } else if (last == "dues") {
        club.dues.clear();
      }
    }
    EXPECT_EQ(
        std::erase_if(club.members,
                      [&](const auto& entry) { return !found.members.contains(entry.first); }),
        nameless);
    return club;
  }

  Club club_;
  base::Bytes bytes_;
};

TEST_F(DocumentSalvage, OneBadBitInAnyPageLosesNothing) {
  for (std::size_t page = 0; page < bytes_.size() / k_page_bytes; ++page) {
    base::Bytes damaged = bytes_;
    damaged[page * k_page_bytes + page * 7 % 90] ^= std::byte{1} << page % 8;
    const auto [detail, found] = salvage(damaged);
    EXPECT_TRUE(found == club_) << page;
    EXPECT_EQ(detail.find("needs_backup"), nullptr) << page;
  }
}

TEST_F(DocumentSalvage, OneBadBitInTheJournalIsCorrectedOrReported) {
  const auto files = memory(bytes_);
  auto document = must(Document<Club>::open(*files, k_path, {.defer_sync = true}));
  for (const char* minute : {"first", "second", "last"}) {
    must(document.root().field(&Club::minutes).push_back(club_.minutes.emplace_back(minute)));
  }
  for (const std::string_view minute : {"first", "last"}) {
    base::Bytes damaged = files->get(k_path).value();
    damaged.at(base::as_text(damaged).find(minute)) ^= std::byte{1};
    const auto [detail, found] = salvage(damaged);
    EXPECT_EQ(found == club_, minute == "first");
    EXPECT_EQ(detail.find("needs_backup") != nullptr, minute == "last");
  }
  must(document.sync());
  base::Bytes damaged = files->get(k_path).value();
  damaged.at(base::as_text(damaged).find("last")) ^= std::byte{1};
  const auto [detail, found] = salvage(damaged);
  EXPECT_TRUE(found == club_);
  EXPECT_EQ(detail.find("needs_backup"), nullptr);
}

TEST_F(DocumentSalvage, NothingIsDroppedThatTheOlderWorldAndItsJournalHave) {
  const auto files = memory(bytes_);
  auto document = must(Document<Club>::open(*files, k_path, {.consolidate = false}));
  must(document.root().field(&Club::motto).set(club_.motto = std::string(3000, 'Z')));
  must(document.flush());
  base::Bytes damaged = files->get(k_path).value();
  const auto opened = must(open_strictly(*files, k_path));
  for (const DataUse& use : opened.world.data_uses) {
    const std::span page(&damaged[use.page * k_page_bytes], k_page_bytes);
    if (base::as_text(page).contains("ZZZZZZ")) {
      std::ranges::fill(page, std::byte{0});
    }
  }
  EXPECT_FALSE(salvage(damaged, {{"world", "newer"}}).second == club_);
  const auto [detail, found] = salvage(damaged);
  EXPECT_TRUE(found == club_);
  EXPECT_EQ(detail.find("needs_backup"), nullptr);
}

TEST_F(DocumentSalvage, APurgeRestoresALostSchema) {
  const auto files = memory(bytes_);
  auto store = must(Store::open(*files, k_path));
  write(*store, store->roots().schema_table, std::string(50, '\0'));
  store.reset();
  EXPECT_EQ(look_at(kladde(), *files, k_path).verdict, Verdict::damaged);
  must(must(Document<Club>::open(*files, k_path)).purge());
  EXPECT_EQ(look_at(kladde(), *files, k_path).verdict, Verdict::clean);
}

TEST_F(DocumentSalvage, EveryLossOfADestroyedPageIsNamedOrNeedsABackup) {
  unsigned named = 0;
  unsigned unnamed = 0;
  for (std::size_t page = 0; page < bytes_.size() / k_page_bytes; ++page) {
    SCOPED_TRACE(page);
    base::Bytes damaged = bytes_;
    std::fill_n(&damaged[page * k_page_bytes], 512, std::byte{0x55});
    const auto [detail, found] = salvage(damaged);
    if (detail.find("needs_backup") != nullptr) {
      ++unnamed;
      continue;
    }
    ASSERT_TRUE(found);
    EXPECT_TRUE(*found == without(detail, *found));
    named += *found != club_ ? 1 : 0;
  }
  EXPECT_GT(unnamed, 0U);
  EXPECT_GT(named, unnamed);
}

}  // namespace
}  // namespace varve::kladde::test
