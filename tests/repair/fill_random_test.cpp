// SPDX-License-Identifier: MIT OR Apache-2.0
// Seeded histories of every format, with backups, restores, compactions, drops and truncations,
// that end in damage and `salvage --replace --fill-from` with all backups, also the abandoned ones.
//
//   1. No copy changes.
//   2. The repaired store has no record that the store did not have, and no deleted one is live.
//   3. It has every record that a salvage without a copy keeps.
//   4. If the report calls the fill complete, the store is as it was.
//   5. If a backup has all the unreadable records and a readable one after them, nothing is lost.
//
// VARVE_FILL_FIRST and VARVE_FILL_SEEDS choose the seeds.
#include <algorithm>
#include <random>
#include <set>

#include "base/text_coding.hpp"
#include "tests/from_environment.hpp"
#include "tests/repair/fill_stores.hpp"

namespace varve::test {
namespace {

using Texts = std::set<std::string>;

// The records among these rows, in the order in which they were made.
Texts texts_in(const std::optional<std::vector<std::string>>& rows) {
  constexpr std::string_view k_bare_payload = R"("payload":{"$bytes":")";
  Texts out;
  for (const std::string& row : rows.value_or(std::vector<std::string>())) {
    if (const std::size_t at = row.find("-text"); at != std::string::npos) {
      out.insert(row.substr(at - 6, 6));
    } else if (const std::size_t key = row.find(k_bare_payload); key != std::string::npos) {
      out.emplace(base::as_text(*base::from_base64(row.substr(key + k_bare_payload.size(), 8))));
    }
  }
  return out;
}

class FillHistory {
 public:
  FillHistory(const std::string& kind, std::uint64_t seed, std::map<std::string, int>& tally)
      : random_(seed), store_(kind, seed % 4 == 0), tally_(tally) {}

  void run() {
    for (std::uint64_t steps = 4 + below(10); steps != 0; --steps) {
      step();
    }
    const auto files = store_.files_of();
    const auto log = store_.rows(Face::log);
    const auto state = store_.rows(Face::state);
    const bool twice = below(4) == 0;
    damage(files);
    if (twice) {
      damage(store_.files_of());
    }
    if (below(4) == 0 &&
        !story_.contains("unreadable")) {  // the nightly job runs before anyone looks
      const std::string damaged = "/backups/damaged";
      store_.copy_sparsely(FillStore::k_path, damaged);
      backups_.push_back({damaged, {}, false});
    }
    if (backups_.empty() || !store_.disk.identity_of(FillStore::k_path)) {
      return;
    }
    SCOPED_TRACE(story_);
    const bool is_provable = !twice && is_covered(texts_in(log), texts_in(store_.rows(Face::log)));
    const Texts kept_anyway = kept_without_a_copy();
    const auto copies = store_.files_of("/backups");
    FillOptions options = keeping_most();
    for (const Backup& backup : backups_) {
      options["fill-from"].insert(0, backup.path + '\0');
    }
    options["fill-from"].pop_back();
    const auto report = store_.fill(store_.disk, options);
    ASSERT_EQ(store_.files_of("/backups"), copies);
    ASSERT_TRUE(report || !is_provable) << report.error().text();
    if (!report) {
      ++tally_["refused"];
      return;
    }
    SCOPED_TRACE(report->detail.text());
    const Texts now = texts_in(store_.rows(Face::log));
    EXPECT_TRUE(std::ranges::includes(lineage_, now));
    EXPECT_TRUE(std::ranges::includes(now, kept_anyway));
    if (is_provable) {
      ++tally_["provable"];
      EXPECT_TRUE(std::ranges::includes(now, texts_in(log)));
    }
    check_filled(*report, files, state, twice);
  }

 private:
  struct Backup {
    std::string path;
    Texts texts;
    bool has_the_files = true;  // no compaction has rewritten the store since
  };

  std::uint64_t below(std::uint64_t bound) { return random_() % bound; }

  FillOptions keeping_most() const {
    FillOptions options = {{"skip-unreadable", "1"}};
    if (store_.format.name() == "tay") {
      options["renumber"] = "1";
    }
    return options;
  }

  void step() {
    const std::uint64_t choice = below(12);
    if (choice < 6) {
      const std::uint64_t count = 1 + below(9);
      choice < 3 ? store_.append(count) : store_.append_segment(count);
      story_ += choice < 3 ? " append" : " segment";
    } else if (choice < 9) {
      backups_.push_back({store_.back_up(), texts_in(store_.rows(Face::log))});
      story_ += " backup";
    } else if (choice == 9 && !backups_.empty()) {
      const std::size_t number = below(backups_.size());
      store_.restore(backups_[number].path);
      // The older backups may be of a history that this one has left.
      for (Backup& backup : backups_) {
        backup.has_the_files = &backup == &backups_[number];
      }
      lineage_ = lineages_.at(number);
      story_ += " restore" + std::to_string(number);
    } else {
      reshape();
    }
    lineage_.merge(texts_in(store_.rows(Face::log)));
    lineages_.resize(backups_.size(), lineage_);
  }

  void reshape() {
    if (store_.kind == "log") {
      const std::uint64_t way = below(3);
      const auto log = store_.journal(way == 0);
      const auto [first, end] = done(log->numbers());
      const std::uint64_t number = first + below(std::max<std::uint64_t>(end - first, 1));
      done(way == 2 && first < end ? log->truncate_after(number) : log->drop_before_number(number));
      done(log->close());
      story_ += (way == 2 ? " truncate" : way == 1 ? " drop" : " lazy") + std::to_string(number);
      if (way == 2) {
        const Texts left = texts_in(store_.rows(Face::log));
        lineage_.erase(left.empty() ? lineage_.end() : lineage_.upper_bound(*left.rbegin()),
                       lineage_.end());
      }
    } else if (store_.kind != "tay") {
      if (store_.kind == "jss") {
        store_.delete_post(1 + below(store_.made));
      } else if (store_.kind == "kladde") {
        store_.append_lines({store_.format.probe_record(1, store_.next_text())->line});
      }
      done(store_.format.compact(store_.disk, FillStore::k_path, store_.writing()));
      for (Backup& backup : backups_) {
        backup.has_the_files = false;
      }
      story_ += " compact";
    }
  }

  void damage(const std::map<std::string, std::string>& files) {
    if (files.empty()) {
      return;
    }
    auto file = files.begin();
    for (int tries = 0; tries < 3; ++tries) {  // mostly the log
      file = std::next(files.begin(), static_cast<std::ptrdiff_t>(below(files.size())));
      in_log_ = file->first.contains("seg");
      tries += in_log_ ? 3 : 0;
    }
    const std::string path = model::path_in(FillStore::k_path, file->first);
    const std::uint64_t at = below(file->second.size());
    const std::uint64_t sector = at - at % 512;
    const std::uint64_t size = done(store_.disk.identity_of(path)).size_bytes;
    std::string bytes(std::min<std::uint64_t>(512, size - sector), '\0');
    constexpr const char* k_kinds[] = {"flipped",   "zeroed",  "overwritten", "unreadable",
                                       "shortened", "emptied", "missing"};
    const std::string kind = k_kinds[below(file->first.empty() ? 5 : 7)];
    if (kind == "flipped") {
      store_.overwrite(path, at, {static_cast<char>(file->second[at] ^ (1 << below(8)))});
    } else if (kind == "zeroed" || kind == "overwritten") {
      std::ranges::generate(bytes,
                            [&] { return static_cast<char>(kind == "zeroed" ? 0 : below(256)); });
      store_.overwrite(path, sector, bytes);
    } else if (kind == "unreadable") {
      done(store_.disk.make_unreadable(path, sector));
    } else {
      done(kind == "missing" ? store_.disk.erase(path)
                             : store_.disk.set_size(path, kind == "emptied" ? 0 : at));
    }
    kind_ = kind;
    story_ += ", " + kind + ' ' + file->first + '@' + std::to_string(at);
  }

  bool is_covered(const Texts& before, const Texts& readable) const {
    Texts lost;
    std::ranges::set_difference(before, readable, std::inserter(lost, lost.end()));
    // An archive's oldest segment may have expired, and a compacted state is in no order.
    if (lost.empty() || !in_log_ || story_.contains("missing seg_0000000000.jss") ||
        (story_.contains("compact") && store_.kind != "jss")) {
      return false;
    }
    const auto witness = readable.upper_bound(*lost.rbegin());
    return witness != readable.end() && std::ranges::any_of(backups_, [&](const Backup& backup) {
             return backup.has_the_files && std::ranges::includes(backup.texts, lost) &&
                    backup.texts.contains(*witness);
           });
  }

  Texts kept_without_a_copy() {
    const SalvageRequest request{&store_.environment, 1,  1U << 30,
                                 "/data/plain",       {}, keeping_most()};
    FindingList findings(0);
    const auto source =
        model::SalvageSource::open(store_.format, store_.disk, FillStore::k_path, request);
    return source && (*source)->salvage(request, findings)
               ? texts_in(store_.rows(Face::log, request.target))
               : Texts();
  }

  void check_filled(const SalvageReport& report, const std::map<std::string, std::string>& files,
                    const std::optional<std::vector<std::string>>& state, bool twice) {
    if (fill_list(report, "filled").empty()) {
      return;
    }
    ++tally_["filled after " + kind_];
    EXPECT_TRUE(store_.is_clean(store_.disk));
    if (!is_filled_completely(report)) {
      return;
    }
    ++tally_["complete"];
    // A second damage can take the end of a log, or a side file, without a trace.
    EXPECT_TRUE(twice || store_.rows(Face::state) == state);
    const bool is_older = report.detail.find("consequences") != nullptr;
    tally_["older segment"] += is_older ? 1 : 0;
    const auto now = store_.files_of();
    for (const Json& range : fill_list(report, "filled")) {
      const std::string& file = *range.find("file")->as_text();
      const auto part = [&](const std::string& bytes) {
        const std::uint64_t offset = *range.find("offset")->as_uint64();
        return offset < bytes.size() ? bytes.substr(offset, *range.find("length")->as_uint64())
                                     : "";
      };
      EXPECT_TRUE(is_older || part(now.at(file)) == part(files.at(file))) << file;
    }
  }

  std::mt19937_64 random_;
  FillStore store_;
  std::map<std::string, int>& tally_;
  std::vector<Backup> backups_;
  Texts lineage_ = {"100001"};   // all that this history has had, but for truncations
  std::vector<Texts> lineages_;  // at each backup
  std::string story_;
  std::string kind_;  // of the last damage
  bool in_log_ = false;
};

class RandomFill : public ::testing::TestWithParam<const char*> {};

TEST_P(RandomFill, TakesAllThatIsProvenAndNothingOfAnotherHistory) {
  const std::string kind = GetParam();
  const std::uint64_t first = from_environment("VARVE_FILL_FIRST", 1);
  const std::uint64_t seeds =
      from_environment("VARVE_FILL_SEEDS", from_environment("VARVE_TEST_SMALL", 0) != 0 ? 30 : 300);
  std::map<std::string, int> tally;
  for (std::uint64_t seed = first; seed < first + seeds; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    EXPECT_NO_THROW(FillHistory(kind, seed, tally).run());
  }
  std::printf("%s\n", ::testing::PrintToString(tally).c_str());
  if (seeds >= 300) {
    for (const char* damage : {"flipped", "zeroed", "overwritten", "unreadable"}) {
      EXPECT_GT(tally[std::string("filled after ") + damage], 0) << damage;
    }
    EXPECT_TRUE(kind == "kladde" || tally["provable"] > 0);
    EXPECT_TRUE(kind != "jss" || tally["older segment"] > 0);
  }
}

INSTANTIATE_TEST_SUITE_P(Damage, RandomFill,
                         ::testing::Values("log", "warm", "tay", "tay2", "jss", "kladde"),
                         [](const auto& param) { return std::string(param.param); });

}  // namespace
}  // namespace varve::test
