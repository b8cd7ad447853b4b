// SPDX-License-Identifier: MIT OR Apache-2.0
// Versions of a document, and changes whose cost does not depend on the size of their container.
#include <numeric>
#include <random>

#include "kladde/document/heap.hpp"
#include "tests/kladde/scripted.hpp"

namespace varve::kladde::test {
namespace {

struct Euros {
  std::uint64_t price = 0;
  VARVE_KLADDE_STRUCT(Euros, price)
};
struct TrialCents {
  std::uint64_t price = 0;
  bool trial = false;
  VARVE_KLADDE_STRUCT(TrialCents, price, trial)
};
struct Cents {
  std::uint64_t price = 0;
  VARVE_KLADDE_STRUCT(Cents, price)
};
TrialCents to_cents(Euros old) { return {old.price * 100, false}; }
Cents end_trial(TrialCents old) { return {old.price}; }
Migrations<Cents> shop_versions() {
  return Migrations<Euros>().then<TrialCents>(to_cents).then<Cents>(end_trial);
}

template <class T>
Result<std::uint64_t> price_at_start(io::FileSystem& files, const Migrations<T>& versions,
                                     const StoreOptions& options = {}) {
  VARVE_ASSIGN(auto shop, Document<T>::open_evolving(files, k_path, versions, {5}, options));
  return shop.root().field(&T::price).get();
}

template <class T>
T stored_value(io::FileSystem& files) {
  return must(must(Document<T>::open(files, k_path, {.read_only = true})).root().get());
}

Result<void> keep_if(bool keep) {
  return keep ? Result<void>() : fail(ErrorCode::invalid_argument, "rule", "rejected");
}

template <class Run, class Check>
void expect_crash_safe(io::SimulatedFileSystem& before, Run run, Check check) {
  before.settle();
  io::CrashOptions options;
  options.max_candidates = small_run() ? 3 : 10;
  const auto crashes = varve::test::every_crash(before.image(), run, check, options);
  EXPECT_EQ(crashes.problems, 0U) << crashes.first_problem;
  EXPECT_GT(crashes.report.states, 5U);
  varve::test::CallOptions call_options;
  call_options.crash_candidates = 0;
  const auto calls = varve::test::every_call(before.image(), run, check, call_options);
  EXPECT_EQ(calls.problems, 0U) << calls.first_problem;
  const std::string operation = ::testing::UnitTest::GetInstance()->current_test_info()->name();
  EXPECT_TRUE(varve::test::publish_row("kladde: documents", operation, crashes));
  EXPECT_TRUE(varve::test::publish_row("kladde: documents", operation, calls));
}

class DocumentChange : public ::testing::Test {
 protected:
  std::uint64_t file_bytes() { return must(files_.identity_of(k_path)).size_bytes; }
  io::SimulatedFileSystem files_{{nullptr, false}};
};

TEST_F(DocumentChange, EachStepRunsOnceWhateverTheLayouts) {
  EXPECT_EQ(must(price_at_start(files_, Migrations<Euros>())), 5U);
  const auto versions = shop_versions().then<Cents>([](Cents old) { return Cents{old.price + 1}; });
  const std::uint64_t before = files_.hash();
  EXPECT_EQ(must(price_at_start(files_, versions, {.read_only = true})), 501U);
  EXPECT_EQ(files_.hash(), before);
  for (int start = 0; start < 3; ++start) {
    EXPECT_EQ(must(price_at_start(files_, versions)), 501U);
    must(must(Document<Cents>::open(files_, k_path, {}, 4)).purge());
  }
  EXPECT_EQ(must(price_at_start(files_, Migrations<Cents>(4), {.read_only = true})), 501U);
  EXPECT_EQ(price_at_start(files_, shop_versions()).error().reason, "unknown-version");
  EXPECT_EQ(price_at_start(files_, Migrations<Cents>(5)).error().reason, "unknown-version");
  const auto from_a_number =
      Migrations<std::uint64_t>(4).then<Cents>([](std::uint64_t price) { return Cents{price}; });
  EXPECT_EQ(price_at_start(files_, from_a_number).error().reason, "schema-mismatch");
}

TEST_F(DocumentChange, OpenRefusesAnotherVersionOfTheSameLayout) {
  must(price_at_start(files_, Migrations<Euros>()));
  EXPECT_EQ(stored_value<Euros>(files_).price, 5U);
  EXPECT_EQ(Document<Cents>::open(files_, k_path, {}, 3).error().reason, "unknown-version");
  {
    auto writer = must(Document<Cents>::open_evolving(files_, k_path, shop_versions()));
    must(writer.root().set({4200}));
    EXPECT_EQ(Document<Euros>::open(files_, k_path).error().reason, "unknown-version")
        << "waiting for the lock would not help";
  }
  const std::uint64_t before = files_.hash();
  for (const bool read_only : {false, true}) {
    const Error refusal = Document<Euros>::open(files_, k_path, {.read_only = read_only}).error();
    EXPECT_EQ(refusal.code, ErrorCode::unsupported);
    EXPECT_EQ(refusal.reason, "unknown-version");
    EXPECT_TRUE(
        refusal.message.starts_with("the file has version 3, but this program expects version 1"))
        << refusal.message;
  }
  EXPECT_EQ(files_.hash(), before);
  EXPECT_EQ(must(must(Document<Cents>::open(files_, k_path, {}, 3)).root().get()).price, 4200U);
}

TEST_F(DocumentChange, OpenTakesAFileWithoutAVersionOnlyForTheFirst) {
  must(Document<Euros>::create(files_, k_path, {42}));
  EXPECT_EQ(Document<Cents>::open(files_, k_path, {}, 3).error().reason, "ambiguous-version");
  EXPECT_EQ(stored_value<Euros>(files_).price, 42U);
}

TEST_F(DocumentChange, APurgeGivesAFileThatHasLostItsTypesTheStatedVersion) {
  must(price_at_start(files_, shop_versions()));
  {
    const auto store = must(Store::open(files_, k_path));
    const Id schema = store->roots().schema_table;
    Transaction zeroing;
    zeroing.write(schema, 0, base::Bytes(store->size(schema)));
    must(store->commit(zeroing));
  }
  must(must(Document<Cents>::open(files_, k_path, {}, 3)).purge());
  EXPECT_EQ(must(price_at_start(files_, shop_versions())), 5U);
}

TEST_F(DocumentChange, ANewFileHasTheNewestVersion) {
  EXPECT_EQ(must(price_at_start(files_, shop_versions())), 5U);
  EXPECT_EQ(must(price_at_start(files_, shop_versions().unversioned_is(1))), 5U);
}

TEST_F(DocumentChange, AMissingVersionIsNotGuessed) {
  must(Document<Euros>::create(files_, k_path, {7}));
  EXPECT_EQ(price_at_start(files_, shop_versions()).error().reason, "ambiguous-version");
  EXPECT_EQ(must(price_at_start(files_, Migrations<Euros>())), 7U);
  EXPECT_EQ(must(price_at_start(files_, shop_versions())), 700U);
}

struct Crate {
  std::map<int, std::string> names;
  VARVE_KLADDE_STRUCT(Crate, names)
};
struct Rack {
  std::unordered_map<int, std::string> names;
  VARVE_KLADDE_STRUCT(Rack, names)
};

TEST_F(DocumentChange, ARenamedStructNeedsAStepOnlyToChangeItsValue) {
  const Crate crate{{{1, "tea"}, {2, "rice"}, {300, "salt"}}};
  must(Document<Crate>::create(files_, k_path, crate));
  int calls = 0;
  const auto swapping = Migrations<Crate>().then<Rack>([&](Crate old) {
    ++calls;
    old.names[1].swap(old.names[2]);
    return Rack{{old.names.begin(), old.names.end()}};
  });
  EXPECT_EQ(Document<Rack>::open_evolving(files_, k_path, swapping).error().reason,
            "ambiguous-version");
  must(Document<Rack>::open_evolving(files_, k_path, {}, {.read_only = true}));
  must(Document<Rack>::open_evolving(files_, k_path));
  EXPECT_EQ(stored_value<Crate>(files_).names, crate.names);
  for (int start = 0; start < 3; ++start) {
    auto rack = must(Document<Rack>::open_evolving(files_, k_path, swapping));
    EXPECT_EQ(must(rack.root().get()).names.at(1), "rice");
  }
  EXPECT_EQ(calls, 1);
}

TEST_F(DocumentChange, StepsTakeEffectOnceAcrossEveryCrash) {
  io::SimulatedFileSystem before;
  must(must(Document<Euros>::create(before, k_path, {7})).close());
  expect_crash_safe(
      before,
      [](io::SimulatedFileSystem& files, Promises& promises) {
        // On a full disk, the file opens without getting its version.
        if (price_at_start(files, Migrations<Euros>()) && files.faults_met() == 0) {
          promises.acknowledge(1);
          (void)price_at_start(files, shop_versions());
        }
      },
      [](io::SimulatedFileSystem& files, const Claim& claim) -> std::string {
        const auto price = price_at_start(
            files, claim.owed() > 0 ? shop_versions() : shop_versions().unversioned_is(1));
        return !price ? price.error().text() : *price == 700 ? "" : "another price";
      });
}

template <class V>
void edit_beside_a_model() {
  io::SimulatedFileSystem files{{nullptr, false}};
  auto document = must(Document<V>::create(files, k_path, {}, {.journal_budget_pages = 4}));
  const auto vector = document.root();
  std::mt19937 random(7);
  V model;
  const auto edit = [&]() -> Result<void> {
    const std::string text(random() % 3 * (random() % 150), static_cast<char>('a' + random() % 26));
    const std::size_t choice = model.size() < 4 ? 0 : random() % 7;
    if (choice < 2) {
      return vector.push_back(model.emplace_back(text));
    }
    const std::size_t index = random() % 2 * (random() % model.size());
    const auto at = model.begin() + static_cast<std::ptrdiff_t>(index);
    EXPECT_TRUE(must(vector.at(index).get()) == *at);
    if (choice == 2) {
      return vector.insert(index, *model.insert(at, text));
    }
    if (choice == 3) {
      return vector.at(index).set(*at = text);
    }
    if (choice == 4) {
      const std::size_t offset = random() % 2 == 0 ? at->size() : at->size() / 3;
      const std::size_t length = random() % (at->size() - offset + 1);
      at->replace(offset, length, text);
      return vector.at(index).replace(offset, length, text);
    }
    const std::size_t count = std::min<std::size_t>(choice - 4, model.size() - index);
    model.erase(at, at + static_cast<std::ptrdiff_t>(count));
    return vector.erase(index, count);
  };
  for (int round = 1; round <= (small_run() ? 100 : 600); ++round) {
    const V before = model;
    const bool keep = random() % 3 != 0;
    const auto done = document.transact([&] {
      for (int i = 0; i < 12; ++i) {
        must(edit());
      }
      must(round % 17 == 0 ? vector.set(model) : Result<void>());
      return keep_if(keep);
    });
    ASSERT_EQ(done.has_value(), keep);
    model = keep ? model : before;
    ASSERT_TRUE(round % 10 != 0 || (must(vector.get()) == model && stored_value<V>(files) == model))
        << round;
  }
}

TEST_F(DocumentChange, VectorsMatchAModelAcrossRollbacks) {
  edit_beside_a_model<std::vector<std::string>>();
  edit_beside_a_model<PackedVector<SmallString>>();
  edit_beside_a_model<SmallVector<std::string>>();
}

TEST_F(DocumentChange, ErasingInOnePassDoesNotMoveTheRestOfAVector) {
  using Numbers = std::vector<std::uint32_t>;
  for (const std::uint32_t count : {200U, 2000U}) {
    Numbers numbers(count);
    std::iota(numbers.begin(), numbers.end(), 0U);
    const std::string path = "/" + std::to_string(count);
    must(Document<Numbers>::create(files_, path, numbers));
    const auto heap = must(detail::open_heap(files_, path, Document<Numbers>::types(), {}));
    const auto root = detail::root_of(*heap);
    const Ref<Numbers> vector(root);
    const auto last = [&] {
      return must(detail::input_at(detail::element_of(root, must(vector.size()) - 1))).at;
    };
    const std::byte* const before = last();
    must(vector.for_each([&](std::size_t index, std::uint32_t value) {
      return value % 2 == 0 ? vector.erase(index) : Result<void>();
    }));
    must(vector.erase(0));
    EXPECT_EQ(last(), before);
    EXPECT_EQ(must(vector.size()), count / 2 - 1);
  }
}

TEST_F(DocumentChange, AnOverwriteKeepsItsAllocation) {
  using Texts = std::map<int, std::string>;
  auto document = must(Document<Texts>::create(files_, k_path, {{1, "first"}}));
  const auto ids = [&] { return must(Store::open(files_, k_path, {.read_only = true}))->ids(); };
  const auto before = ids();
  for (const char* text : {"other", "a longer one", "x"}) {
    must(document.root().put(1, text));
    EXPECT_FALSE(document.root().put(1, "\xFF"));
    EXPECT_EQ(ids(), before);
    EXPECT_EQ(stored_value<Texts>(files_).at(1), text);
  }
}

TEST_F(DocumentChange, ADrainedMapIsPackedDuringAVisitAndItsFileShrinks) {
  using Pairs = std::map<std::uint64_t, std::uint64_t>;
  Pairs pairs;
  for (std::uint64_t key = 0; key < 6000; ++key) {
    pairs[key] = key;
  }
  auto document = must(Document<Pairs>::create(files_, k_path, pairs));
  const auto map = document.root();
  for (const bool keep : {false, true}) {
    std::uint64_t next = 0;
    (void)document.transact([&] {
      must(map.for_each([&](std::uint64_t key, std::uint64_t) {
        EXPECT_EQ(key, next++);
        EXPECT_TRUE(key % 100 == 0 || must(map.erase(key)));
      }));
      return keep_if(keep);
    });
    EXPECT_EQ(must(map.size()), keep ? 60U : 6000U);
  }
  must(document.close());
  std::erase_if(pairs, [](const auto& pair) { return pair.first % 100 != 0; });
  EXPECT_EQ(stored_value<Pairs>(files_), pairs);
  EXPECT_LE(file_bytes(), 8 * k_page_bytes);
}

using Lines = std::vector<std::string>;

TEST_F(DocumentChange, ADrainedQueueShrinksWhileItIsOpen) {
  auto document =
      must(Document<Lines>::create(files_, k_path, Lines(40, std::string(50'000, 'x'))));
  for (int i = 0; i < 40; ++i) {
    must(document.root().erase(0));
  }
  EXPECT_LT(file_bytes(), 600'000U);
}

TEST_F(DocumentChange, OverwritingAndDrainingSurviveEveryCrash) {
  const Lines full{std::string(66'000, 'x'), std::string(300, 'y')};
  const Lines drained{std::string(200, 'z'), "new"};
  io::SimulatedFileSystem before;
  must(must(Document<Lines>::create(before, k_path, full)).close());
  expect_crash_safe(
      before,
      [&](io::SimulatedFileSystem& files, Promises& promises) {
        auto document = Document<Lines>::open(files, k_path);
        const auto drain = [&]() -> Result<void> {
          VARVE_TRY(document->root().erase(0));
          VARVE_TRY(document->root().push_back(drained[1]));
          return document->root().at(0).set(drained[0]);
        };
        if (document && document->transact(drain) && document->close()) {
          promises.acknowledge(1);
        }
      },
      [&](io::SimulatedFileSystem& files, const Claim& claim) -> std::string {
        const Lines found = must(must(Document<Lines>::open(files, k_path)).root().get());
        return found == drained || (found == full && claim.owed() == 0) ? "" : "another value";
      });
}

}  // namespace
}  // namespace varve::kladde::test
