// SPDX-License-Identifier: MIT OR Apache-2.0
// The documents of tests/earlier/documents, which calls of release 0.9 wrote that no longer exist.
#include <gmock/gmock.h>

#include "kladde/format.hpp"
#include "tests/kladde/helpers.hpp"
#include "varve/kladde_document.hpp"

namespace varve::kladde::test::earlier_calls {

using Items = std::vector<std::string>;

struct Euros {
  std::int32_t price = 0;
  Items items;
  VARVE_KLADDE_CHECKED_STRUCT(Euros, price, items)
};
struct Cents {
  std::int64_t price = 0;
  Items items;
  VARVE_KLADDE_CHECKED_STRUCT(Cents, price, items)
};
struct Taxed {
  std::int64_t price = 0;
  Items items;
  bool has_tax = false;
  VARVE_KLADDE_CHECKED_STRUCT(Taxed, price, items, has_tax)
};
struct Gross {
  std::int64_t price = 0;
  Items items;
  VARVE_KLADDE_CHECKED_STRUCT(Gross, price, items)
};
struct CachingEuros : Euros {
  int cache = 7;
};

}  // namespace varve::kladde::test::earlier_calls

VARVE_KLADDE_ALLOW(varve::kladde::test::earlier_calls::CachingEuros)

namespace varve::kladde::test::earlier_calls {
namespace {

Migrations<Cents> two_versions() {
  return Migrations<Euros>().then<Cents>(
      [](Euros old) { return Cents{std::int64_t{100} * old.price, std::move(old.items)}; });
}
Migrations<Taxed> three_versions() {
  return two_versions().then<Taxed>(
      [](Cents old) { return Taxed{old.price * 6 / 5, std::move(old.items), true}; });
}
Migrations<Gross> four_versions() {
  return three_versions().then<Gross>(
      [](Taxed old) { return Gross{old.price, std::move(old.items)}; });
}

class DocumentOfEarlierCall : public ::testing::Test {
 protected:
  void take(const std::string& name) {
    const std::string bytes = varve::test::read_file(
        VARVE_TEST_SOURCE_DIR "/tests/earlier/documents/" + name + ".kladde");
    ASSERT_FALSE(bytes.empty()) << name;
    files_ = memory(base::as_bytes(bytes));
  }

  // First as a reader, which changes nothing, and then as a writer that adds an item at each start.
  template <class T>
  void expect_to_continue(const Migrations<T>& versions, std::int64_t price) {
    Items items{"tea", "rice"};
    const std::uint64_t before = files_->hash();
    for (const bool read_only : {true, false, false, true}) {
      auto shop =
          must(Document<T>::open_evolving(*files_, k_path, versions, {}, {.read_only = read_only}));
      const T found = must(shop.root().get());
      EXPECT_EQ(found.price, price);
      EXPECT_EQ(found.items, items);
      if (!read_only) {
        must(shop.root().field(&T::items).push_back(items.emplace_back("salt")));
        must(shop.close());
      } else if (items.size() == 2) {
        EXPECT_EQ(files_->hash(), before);
      }
    }
    FindingList findings;
    EXPECT_EQ(must(must(format().open(*files_, k_path, {}))->verify({}, findings)).verdict,
              Verdict::clean);
  }

  // The message, after which the file must be unchanged.
  std::string ambiguity(const Migrations<Gross>& versions) {
    const std::uint64_t before = files_->hash();
    const auto opened = Document<Gross>::open_evolving(*files_, k_path, versions);
    EXPECT_EQ(files_->hash(), before);
    return !opened && opened.error().reason == "ambiguous-version" ? opened.error().message : "";
  }

  std::unique_ptr<io::SimulatedFileSystem> files_;
};

TEST_F(DocumentOfEarlierCall, OfOpenOrCreateContinuesAndPassesLaterSteps) {
  take("open_or_create");
  expect_to_continue(Migrations<Euros>(), 42);
  take("open_or_create");
  expect_to_continue(four_versions(), 5040);
}

TEST_F(DocumentOfEarlierCall, OfOpenVersionedContinuesWithTheSameMigrations) {
  for (const char* name : {"open_versioned_1", "open_versioned_4"}) {
    SCOPED_TRACE(name);
    take(name);
    expect_to_continue(four_versions(), 5040);
  }
  take("open_versioned_4");
  EXPECT_EQ(Document<Cents>::open(*files_, k_path).error().reason, "unknown-version");
}

// Names cannot show that the wider number has another unit.
TEST_F(DocumentOfEarlierCall, NeedsAStepForEachCallOfMigrateOrEurosBecomeCents) {
  take("open_or_create");
  expect_to_continue(two_versions(), 4200);
  take("open_or_create");
  expect_to_continue(Migrations<Cents>(), 42);
}

TEST_F(DocumentOfEarlierCall, OfMigrateRepeatsNoStep) {
  take("migrate_once");
  expect_to_continue(two_versions(), 4200);
  take("migrate_once");
  expect_to_continue(three_versions(), 5040);
  take("migrate_twice");
  expect_to_continue(three_versions(), 5040);
  take("migrate_twice");
  expect_to_continue(four_versions(), 5040);
}

TEST_F(DocumentOfEarlierCall, OfMigrateNeedsItsVersionStatedIfTwoHaveItsLayout) {
  take("migrate_once");
  EXPECT_THAT(ambiguity(four_versions()), ::testing::HasSubstr("unversioned_is"));
  expect_to_continue(four_versions().unversioned_is(2), 5040);
  take("migrate_thrice");
  EXPECT_THAT(ambiguity(four_versions()), ::testing::HasSubstr("unversioned_is"));
  EXPECT_THAT(ambiguity(four_versions().unversioned_is(2)),
              ::testing::HasSubstr("has passed the next step"));
  expect_to_continue(four_versions().unversioned_is(4), 5040);
}

TEST_F(DocumentOfEarlierCall, OfMigrateRepeatsAStepThatWasUndone) {
  take("migrate_and_back");
  expect_to_continue(three_versions(), 5040);
  take("migrate_and_back");
  expect_to_continue(four_versions().unversioned_is(2), 5040);
}

TEST_F(DocumentOfEarlierCall, KeepsItsTypesAndValueWithAnAllowedType) {
  take("open_or_create");
  const CachingEuros found = must(must(Document<CachingEuros>::open(*files_, k_path)).root().get());
  EXPECT_EQ(found.price, 42);
  EXPECT_EQ(found.cache, 7);
  EXPECT_EQ(must(encode_type_table(Document<CachingEuros>::types())),
            must(encode_type_table(Document<Euros>::types())));
}

}  // namespace
}  // namespace varve::kladde::test::earlier_calls
