// SPDX-License-Identifier: MIT OR Apache-2.0
// set() by differences: it stores the right value, costs what has changed, and behaves otherwise as
// if it had replaced everything.
#include <gmock/gmock.h>

#include <cmath>
#include <format>
#include <random>

#include "kladde/format.hpp"
#include "tests/kladde/counting.hpp"
#include "tests/kladde/scripted.hpp"
#include "varve/kladde_document.hpp"

namespace varve::kladde::test::saving {

// Has a codec of the program's own, which cannot merge.
struct Tally {
  std::string marks;
  bool operator==(const Tally&) const = default;
};

}  // namespace varve::kladde::test::saving

template <>
struct varve::kladde::detail::Codec<varve::kladde::test::saving::Tally> : Codec<std::string> {
  static Result<void> encode(Output& out, const test::saving::Tally& tally) {
    return Codec<std::string>::encode(out, tally.marks);
  }
  static bool decode(Input& in, test::saving::Tally& tally) {
    return Codec<std::string>::decode(in, tally.marks);
  }
};

namespace varve::kladde::test::saving {
namespace {

enum class Mood : std::uint16_t { calm = 1, wild = 300 };
VARVE_KLADDE_ENUM(Mood, calm, wild)

struct Cell {
  std::int32_t energy = 0;
  Mood mood = Mood::calm;
  std::string name;
  std::variant<std::uint8_t, std::string, std::vector<std::int16_t>> organ;
  std::optional<std::unordered_map<std::uint8_t, std::string>> notes;
  VARVE_KLADDE_CHECKED_STRUCT(Cell, energy, mood, name, organ, notes)
  bool operator==(const Cell&) const = default;
};

struct Sticker {
  std::uint64_t number = 0;
  SmallString text;
  VARVE_KLADDE_CHECKED_STRUCT(Sticker, number, text)
  bool operator==(const Sticker&) const = default;
};

struct Colony {
  SmallString title;  // makes the root packed
  std::string log;
  std::vector<Cell> cells;
  std::vector<std::int32_t> heights;
  std::list<std::pair<std::uint8_t, std::int16_t>> steps;
  std::vector<bool> flags;
  PackedVector<Sticker> labels;
  SmallVector<std::uint32_t> recent;
  std::map<std::string, std::vector<std::int32_t>> trails;
  std::unordered_map<std::uint16_t, Tally> tallies;
  std::set<std::pair<std::string, std::uint8_t>> seen;
  VARVE_KLADDE_CHECKED_STRUCT(Colony, title, log, cells, heights, steps, flags, labels, recent,
                              trails, tallies, seen)
  bool operator==(const Colony&) const = default;
};

// Edits a value as programs do: mostly a little, and sometimes a lot.
class Editor {
 public:
  explicit Editor(std::uint64_t seed) : random_(seed) {}
  std::size_t below(std::size_t bound) { return random_() % bound; }

  template <class T>
  void edit(T& value) {
    if constexpr (std::same_as<T, Mood>) {
      value = below(2) == 0 ? Mood::calm : Mood::wild;
    } else if constexpr (std::same_as<T, char>) {
      value = static_cast<char>('a' + below(26));
    } else if constexpr (std::same_as<T, bool>) {
      value = below(2) == 0;
    } else if constexpr (std::is_integral_v<T>) {
      value = static_cast<T>(random_() >> below(64));
    } else if constexpr (std::same_as<T, Tally>) {
      edit(value.marks);
    } else if constexpr (detail::Struct<T>) {
      edit_some(value.kladde_fields());
    } else if constexpr (detail::Tuple<T>) {
      edit_some(std::tie(value.first, value.second));
    } else if constexpr (detail::is_instance<T, std::optional>) {
      below(4) == 0 ? value.reset() : edit(value ? *value : value.emplace());
    } else if constexpr (detail::is_instance<T, std::variant>) {
      if (below(3) == 0) {
        value = std::array{T(std::in_place_index<0>), T(std::in_place_index<1>),
                           T(std::in_place_index<2>)}[below(3)];
      }
      std::visit([&](auto& chosen) { this->edit(chosen); }, value);
    } else {
      ++depth_;
      for (std::size_t edits = 1 + below(depth_ == 1 ? 4 : 1); edits > 0; --edits) {
        edit_container(value);
      }
      --depth_;
    }
  }

 private:
  template <class Fields>
  void edit_some(Fields fields) {
    std::apply([&](auto&... field) { ((below(3) == 0 ? this->edit(field) : void()), ...); },
               fields);
  }
  template <class T>
  T made() {
    T value{};
    edit(value);
    return value;
  }
  template <class C>
  void edit_container(C& all) {
    using T = typename C::value_type;
    const std::size_t many = depth_ == 1 ? (sizeof(T) <= 4 ? 300 : 40) : 6;
    const std::size_t count = below(5) == 0 ? below(many) : 1;
    const std::size_t index = below(all.size() + 1);
    const auto at = std::next(all.begin(), static_cast<std::ptrdiff_t>(index));
    const std::size_t choice = below(100);
    if (choice == 0) {
      all.clear();
    } else if (choice < 25 || all.size() > 4 * many) {
      all.erase(at,
                std::next(at, static_cast<std::ptrdiff_t>(std::min(count, all.size() - index))));
    } else if constexpr (detail::Set<C>) {
      for (std::size_t i = 0; i < count; ++i) {
        all.insert(made<T>());
      }
    } else if constexpr (detail::Map<C>) {
      for (std::size_t i = 0; i < count; ++i) {
        edit(choice < 50 && i == 0 && at != all.end() ? at->second
                                                      : all[made<typename C::key_type>()]);
      }
    } else if (choice < 65 || at == all.end()) {
      std::vector<T> added;
      std::generate_n(std::back_inserter(added), count, [&] { return made<T>(); });
      all.insert(at, added.begin(), added.end());
    } else if (choice < 70) {
      std::rotate(all.begin(), at, all.end());
    } else {
      auto next = at;
      for (std::size_t i = 0; i < count && next != all.end(); ++i, ++next) {
        T element = *next;
        edit(element);
        *next = element;
      }
    }
  }

  std::mt19937_64 random_;
  unsigned depth_ = 0;
};

std::unexpected<Error> called_off() { return fail(ErrorCode::io, "test", "called off"); }

// Leaves gaps, dead slots, indexes and known ends of packed elements for the next set() to meet.
void edit_by_reference(const Ref<Colony>& root, Colony& model, Editor& editor) {
  const std::size_t at = editor.below(model.cells.size() + 1);
  must(root.field(&Colony::cells).insert(at, {}));
  model.cells.insert(model.cells.begin() + static_cast<std::ptrdiff_t>(at), Cell());
  const std::size_t label = editor.below(model.labels.size() + 1);
  must(root.field(&Colony::labels).insert(label, {7, "seven"}));
  model.labels.insert(model.labels.begin() + static_cast<std::ptrdiff_t>(label), {7, "seven"});
  const std::string key(editor.below(3), static_cast<char>('a' + editor.below(3)));
  must(root.field(&Colony::trails).put(key, model.trails[key] = {1}));
  if (!model.tallies.empty()) {
    must(root.field(&Colony::tallies).erase(model.tallies.begin()->first));
    model.tallies.erase(model.tallies.begin());
  }
}

// The references come first, because get() closes the gaps.
void expect_colony(const Ref<Colony>& root, const Colony& model) {
  for (std::size_t i = 0; i < model.cells.size(); i += 3) {
    ASSERT_TRUE(must(root.field(&Colony::cells).at(i).get()) == model.cells[i]) << i;
  }
  for (std::size_t i = model.labels.size() / 2; i < model.labels.size(); i += 9) {
    ASSERT_TRUE(must(root.field(&Colony::labels).at(i).get()) == model.labels[i]) << i;
  }
  for (const auto& [key, trail] : model.trails) {
    ASSERT_EQ(must(root.field(&Colony::trails).find(key)), trail);
  }
  for (const auto& key : model.seen) {
    ASSERT_TRUE(must(root.field(&Colony::seen).contains(key)));
  }
  for (const auto& entry : model.tallies) {
    ASSERT_TRUE(must(root.field(&Colony::tallies).contains(entry.first)));
  }
  ASSERT_EQ(must(root.field(&Colony::tallies).size()), model.tallies.size());
  ASSERT_TRUE(must(root.get()) == model);
}

void save_random_edits(std::uint64_t seed, int runs) {
  io::SimulatedFileSystem files({nullptr, false});
  Editor editor(seed);
  Colony model;
  for (int run = 0; run < runs; ++run) {
    // The reader cannot signal on this file system, so a sync would free the journal that it needs.
    auto document = must(Document<Colony>::open_evolving(files, k_path, {}, {.defer_sync = true}));
    const auto root = document.root();
    CountingFiles counted(files);
    auto reader = must(Document<Colony>::open(counted, k_path, {.read_only = true}));
    counted.take();
    for (int step = 0; step < 25; ++step) {
      SCOPED_TRACE(std::format("seed {}, run {}, step {}", seed, run, step));
      Colony changed = model;
      const bool keep = editor.below(4) != 0;
      const auto done = document.transact([&]() -> Result<void> {
        for (std::size_t saves = 1 + editor.below(2); saves > 0; --saves) {
          editor.edit(changed);
          VARVE_TRY(root.set(changed));
          if (editor.below(2) == 0) {
            edit_by_reference(root, changed, editor);
          }
        }
        return keep ? Result<void>() : called_off();
      });
      ASSERT_EQ(done.has_value(), keep);
      model = keep ? changed : model;
      ASSERT_NO_FATAL_FAILURE(expect_colony(root, model));
      if (step % 7 == 6) {
        must(document.flush());
      }
      if (step % (1 + run % 3) == 0) {
        must(reader.refresh());
        ASSERT_EQ(counted.take().opens, 0U) << "the reader has loaded the file again";
        ASSERT_NO_FATAL_FAILURE(expect_colony(reader.root(), model));
      }
    }
    must(run % 2 == 0 ? document.close() : document.sync());
    FindingList findings;
    must(must(format().open(files, k_path, {}))->verify({}, findings));
    // Only old journals are left, and no allocation has leaked.
    for (const Finding& finding : findings.findings()) {
      ASSERT_TRUE(finding.code == word::unreached || finding.code == word::unproven_tail)
          << finding.message;
    }
  }
}

TEST(DocumentSave, RandomEditsOfNestedValuesAreSavedRolledBackAndFollowed) {
  for (std::uint64_t seed = 1; seed <= (small_run() ? 2U : 30U); ++seed) {
    ASSERT_NO_FATAL_FAILURE(save_random_edits(seed, 8));
  }
}

class DocumentSaves : public ::testing::Test {
 protected:
  // The bytes of journal that one set() takes, in a new file.
  template <class T>
  std::uint64_t journaled(const T& before, const std::type_identity_t<T>& after) {
    io::SimulatedFileSystem files({nullptr, false});
    auto document = must(Document<T>::create(files, k_path, before));
    must(document.root().set(after));
    EXPECT_TRUE(must(must(Document<T>::open(files, k_path, {.read_only = true})).root().get()) ==
                after);
    return must(open_strictly(files, k_path)).journal.stream_bytes;
  }
  template <class V>
  void expect_cheap_edits(const V& before, const typename V::value_type& other) {
    constexpr std::uint64_t k_edit_bytes = 100;
    const auto place = [](V& of, std::size_t percent) {
      return std::next(of.begin(), static_cast<std::ptrdiff_t>(of.size() * percent / 100));
    };
    V after = before;
    EXPECT_EQ(journaled(before, after), 0U);
    *place(after, 70) = other;
    EXPECT_LT(journaled(before, after), k_edit_bytes);
    after.insert(after.begin(), other);
    after.erase(place(after, 30));
    after.insert(place(after, 50), 2, other);
    after.erase(place(after, 80), place(after, 90));
    const std::uint64_t frees = detail::Scalar<typename V::value_type> ? 0 : 2 * before.size();
    EXPECT_LT(journaled(before, after), 5 * k_edit_bytes + frees);
    after = before;
    after.erase(place(after, 5), place(after, 45));
    *place(after, 90) = other;
    EXPECT_LT(journaled(before, after), 2 * k_edit_bytes + 4 * frees);
  }
  static Colony colony_of(std::size_t count) {
    Colony colony;
    for (std::size_t i = 0; i < count; ++i) {
      const std::string name = std::to_string(i * 7919);
      colony.cells.push_back({static_cast<int>(i), Mood::wild, name, {}, {{{1, "a"}, {2, "b"}}}});
      colony.labels.push_back({i, name});
      colony.heights.push_back(static_cast<int>(i * i));
      colony.log += name;
      colony.trails[name] = {1, 2};
      colony.tallies[static_cast<std::uint16_t>(i)] = {};
    }
    return colony;
  }
  io::SimulatedFileSystem files_{{nullptr, false}};
};

TEST_F(DocumentSaves, AnEditOfASequenceCostsTheSameAtAnySize) {
  for (const std::size_t count : {400U, 3200U}) {
    const Colony colony = colony_of(count);
    expect_cheap_edits(colony.cells, {.energy = -1, .name = "new", .organ = {}, .notes = {}});
    expect_cheap_edits(colony.labels, {99'999, "new"});
    expect_cheap_edits(colony.heights, -5);
    expect_cheap_edits(colony.log, '!');
  }
}

TEST_F(DocumentSaves, AnEditAtDepthOrOfAMapCostsTheSameAtAnySize) {
  for (const std::size_t count : {400U, 3200U}) {
    const Colony before = colony_of(count);
    Colony after = before;
    after.title = "moves the root's pointers";
    after.cells[count / 2].notes->at(2) = "changed";
    after.cells[count / 3].organ = "another alternative";
    after.trails.erase("7919");
    after.trails["5"] = {5};
    after.trails["0"].push_back(3);
    after.tallies.erase(7);
    after.tallies.erase(8);
    after.tallies[60'000] = {};
    EXPECT_LT(journaled(before, after), 300U);
  }
}

TEST_F(DocumentSaves, BitsAreComparedNotValues) {
  using Floats = std::vector<std::pair<float, bool>>;
  auto document = must(Document<Floats>::create(files_, k_path, {{0.0F, true}, {NAN, true}}));
  must(document.root().set({{0.0F, true}, {NAN, true}}));
  EXPECT_EQ(must(document.status()).journal_transactions, 0U);
  must(document.root().set({{-0.0F, true}, {NAN, true}}));
  EXPECT_TRUE(std::signbit(must(document.root().get())[0].first));
}

TEST_F(DocumentSaves, EveryReferenceIntoTheContainersBecomesStale) {
  Colony colony = colony_of(300);
  auto document = must(Document<Colony>::create(files_, k_path, colony));
  const auto cells = document.root().field(&Colony::cells);
  const auto references = [&] {
    return std::tuple(cells.at(299), cells.at(5).field(&Cell::notes).value().at(1),
                      document.root().field(&Colony::labels).at(3),
                      document.root().field(&Colony::trails).at("0").at(0));
  };
  const auto count_valid = [](const auto& all) {
    return std::apply([](const auto&... each) { return (int{each.get().has_value()} + ...); }, all);
  };
  auto taken = references();
  must(cells.at(0).set(colony.cells[0] = {}));
  EXPECT_EQ(count_valid(taken), 4);
  must(document.root().set(colony));
  EXPECT_EQ(count_valid(taken), 0);
  EXPECT_EQ(must(cells.size()), 300U);
  EXPECT_FALSE(document.transact([&]() -> Result<void> {
    must(document.root().set(colony));
    taken = references();
    return called_off();
  }));
  EXPECT_EQ(count_valid(taken), 0);
  taken = references();
  colony.log = "\xFF";
  EXPECT_FALSE(document.root().set(colony));
  EXPECT_EQ(count_valid(taken), 0);
}

TEST_F(DocumentSaves, AViewSurvivesASet) {
  using Texts = std::vector<std::string>;
  const std::string text(1000, 'a');
  auto document = must(Document<Texts>::create(files_, k_path, {text}));
  must(document.root().for_each([&](std::size_t, std::string_view view) {
    must(document.root().set({"b" + text.substr(1)}));
    EXPECT_EQ(view, text);
  }));
}

TEST_F(DocumentSaves, AnOrderedMapIsVisitedInOrderAfterwards) {
  using Numbers = std::map<int, int>;
  for (const int count : {3, 500}) {
    const std::string path = "/" + std::to_string(count);
    auto document = must(Document<Numbers>::create(files_, path));
    Numbers model;
    for (int key = 1; key <= count; ++key) {
      must(document.root().put(key % count, model[key % count] = key));
    }
    must(document.root().erase(1));
    model[-1] = 0;
    must(document.root().set(model));
    std::vector<Numbers::value_type> visited;
    must(document.root().for_each([&](int key, int value) { visited.emplace_back(key, value); }));
    EXPECT_TRUE(std::ranges::equal(visited, model));
  }
}

TEST_F(DocumentSaves, AnUnchangedValueIsRefusedWhereAChangeWouldBe) {
  using Texts = std::vector<std::string>;
  auto document = must(Document<Texts>::create(files_, k_path, {"a"}));
  auto reader = must(Document<Texts>::open(files_, k_path, {.read_only = true}));
  EXPECT_EQ(reader.root().set({"a"}).error().reason, "read_only");
  EXPECT_EQ(reader.transact([&] { return reader.root().set({"a"}); }).error().reason, "read_only");
  must(document.close());
  EXPECT_EQ(document.root().set({"a"}).error().reason, "closed");
}

TEST_F(DocumentSaves, AnInvalidValueIsNamedByItsPath) {
  using ::testing::StartsWith;
  const Colony valid = colony_of(5);
  auto document = must(Document<Colony>::create(files_, k_path, valid));
  const auto root = document.root();
  const auto refusal = [&](auto spoil) {
    Colony colony = valid;
    spoil(colony);
    const std::string message = root.set(colony).error().message;
    EXPECT_EQ(Document<Colony>::create(files_, "/new", colony).error().message, message);
    return message;
  };
  EXPECT_THAT(refusal([](Colony& c) { c.cells[3].name = c.cells[4].name = "\xFF"; }),
              StartsWith("/cells/3/name: a string must be UTF-8"));
  EXPECT_THAT(refusal([](Colony& c) { c.cells[1].mood = Mood{2}; }),
              StartsWith("/cells/1/mood: the value 2 of the enum Mood"));
  EXPECT_THAT(refusal([](Colony& c) { c.cells[0].organ = "\xFF"; }),
              StartsWith("/cells/0/organ/String: "));
  EXPECT_THAT(refusal([](Colony& c) { c.labels[4].text = "\xFF"; }),
              StartsWith("/labels/4/text: "));
  EXPECT_THAT(refusal([](Colony& c) { c.trails["\xFF"]; }), StartsWith("/trails (a key): "));

  const auto cells = root.field(&Colony::cells);
  const auto notes = cells.at(2).field(&Cell::notes).value();
  EXPECT_THAT(notes.put(1, "\xFF").error().message, StartsWith("/cells/2/notes/1: "));
  EXPECT_THAT(notes.put(9, "\xFF").error().message, StartsWith("/cells/2/notes/9: "));
  EXPECT_THAT(cells.at(4).field(&Cell::name).append("\xFF").error().message,
              StartsWith("/cells/4/name: "));
  EXPECT_THAT(root.field(&Colony::labels).push_back({0, "\xFF"}).error().message,
              StartsWith("/labels/5/text: "));
  EXPECT_TRUE(must(root.get()) == valid);
}

}  // namespace
}  // namespace varve::kladde::test::saving
