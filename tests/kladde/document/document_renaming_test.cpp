// SPDX-License-Identifier: MIT OR Apache-2.0
// Changes that names alone do not explain: renamed and removed fields, and alternatives of one
// name.
#include <gmock/gmock.h>

#include "kladde/document/types/alternative_names.hpp"
#include "kladde/document/types/type_match.hpp"
#include "kladde/format.hpp"
#include "tests/kladde/helpers.hpp"
#include "varve/kladde_document.hpp"

namespace varve::kladde::test::renaming {
namespace {

using std::variant;

namespace users {
struct Deleted {
  int id = 0;
  VARVE_KLADDE_CHECKED_STRUCT(Deleted, id)
};
}  // namespace users
namespace orders {
struct Deleted {
  int id = 0;
  VARVE_KLADDE_CHECKED_STRUCT(Deleted, id)
};
}  // namespace orders
namespace later::users {
struct Deleted {
  int id = 0;
  std::string by;
  VARVE_KLADDE_CHECKED_STRUCT(Deleted, id, by)
};
}  // namespace later::users
namespace later::orders {
struct Deleted {
  int id = 0;
  VARVE_KLADDE_CHECKED_STRUCT(Deleted, id)
};
}  // namespace later::orders
namespace carts {
struct Deleted {
  int id = 0;
  VARVE_KLADDE_CHECKED_STRUCT(Deleted, id)
};
}  // namespace carts
template <class Tag>
struct Key {
  int id = 0;
  VARVE_KLADDE_CHECKED_STRUCT(Key, id)
};

// The declared position of each stored alternative; empty if the file is refused.
template <class Stored, class Declared>
std::vector<std::size_t> places(bool has_names = true) {
  TypeTable stored = Document<Stored>::types();
  if (!has_names) {
    std::erase_if(stored, detail::is_names_mark);
  }
  std::vector<std::size_t> found;
  if (const auto match = detail::match_types(stored, Document<Declared>::types())) {
    std::ranges::transform(match->pairs.front().parts, std::back_inserter(found),
                           &detail::TypePair::Part::position);
  }
  return found;
}

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using Events = variant<users::Deleted, orders::Deleted>;
using Swapped = variant<orders::Deleted, users::Deleted>;
using Grown = variant<later::orders::Deleted, later::users::Deleted>;

TEST(DocumentNamesakes, TheRecordedNamesDecide) {
  EXPECT_THAT((places<variant<users::Deleted>, Grown>()), ElementsAre(1));
  EXPECT_THAT((places<variant<users::Deleted>, Swapped>()), ElementsAre(1));
  EXPECT_THAT((places<Events, Swapped>()), ElementsAre(1, 0));
  EXPECT_THAT((places<Events, Grown>()), ElementsAre(1, 0));
  using ByUser = std::vector<Key<users::Deleted>>;
  using ByOrder = std::vector<Key<orders::Deleted>>;
  EXPECT_THAT((places<variant<ByUser, ByOrder>, variant<ByOrder, ByUser>>()), ElementsAre(1, 0));
}

TEST(DocumentNamesakes, NoTypeTakesThePlaceOfARemovedOne) {
  EXPECT_THAT((places<Events, variant<users::Deleted, carts::Deleted>>()), IsEmpty());
  using Keys = variant<Key<users::Deleted>, Key<orders::Deleted>>;
  EXPECT_THAT((places<Keys, variant<Key<users::Deleted>, Key<carts::Deleted>>>()), IsEmpty());
  EXPECT_THAT((places<Events, variant<orders::Deleted, carts::Deleted>>()), IsEmpty());
  EXPECT_THAT((places<variant<carts::Deleted>, Events>()), IsEmpty());
}

TEST(DocumentNamesakes, WithoutNamesOnlyWhatIsUnchangedOrCertainOpens) {
  EXPECT_THAT((places<Events, variant<int, users::Deleted, orders::Deleted>>(false)),
              ElementsAre(1, 2));
  EXPECT_THAT((places<Grown, variant<later::users::Deleted, orders::Deleted>>(false)),
              ElementsAre(1, 0));
  EXPECT_THAT((places<variant<users::Deleted>, Grown>(false)), IsEmpty());
  EXPECT_THAT((places<Events, Grown>(false)), IsEmpty());
}

TEST(DocumentNamesakes, TheRecordHasNothingThatCompilersSpellDifferently) {
  using Mixed = variant<std::map<std::string, long>, std::array<Key<unsigned>, 2>>;
  EXPECT_THAT(detail::alternative_names_in(Document<Mixed>::types()).at(0),
              ElementsAre(IsEmpty(), ElementsAre("varve", "kladde", "test", "renaming", "Key")));
}

class DocumentRenaming : public ::testing::Test {
 protected:
  template <class T>
  T evolved() {
    return must(must(Document<T>::open_evolving(files_, k_path)).root().get());
  }
  template <class T>
  std::optional<Json> shown_version(const Migrations<T>& versions) {
    const auto document = must(Document<T>::open_evolving(files_, k_path, versions));
    return shown_version();
  }
  std::optional<Json> shown_version() {
    const StoreInfo info = must(must(format().open(files_, k_path, {}))->info());
    const Json* const version = info.detail.find("document_version");
    return version != nullptr ? std::optional(*version) : std::nullopt;
  }
  io::SimulatedFileSystem files_{{nullptr, false}};
};

TEST_F(DocumentRenaming, ASwapThatKeepsTheFingerprintIsConvertedOrRefused) {
  must(Document<Events>::create(files_, k_path, users::Deleted{7}));
  const base::Bytes before = must(files_.get(k_path));
  EXPECT_EQ(Document<Swapped>::open(files_, k_path).error().reason, "schema-mismatch");
  EXPECT_EQ(must(files_.get(k_path)), before);
  EXPECT_EQ(std::get<users::Deleted>(evolved<Swapped>()).id, 7);
  EXPECT_TRUE(Document<Swapped>::open(files_, k_path));
  // The file has version 1 and the names of version 2.
  const auto versions = Migrations<Events>().then<Swapped>(
      [](const Events& old) { return Swapped(std::get<users::Deleted>(old)); });
  auto stepped = must(Document<Swapped>::open_evolving(files_, k_path, versions));
  EXPECT_EQ(std::get<users::Deleted>(must(stepped.root().get())).id, 7);
}

TEST_F(DocumentRenaming, AFileOfAnEarlierReleaseOpensAndGetsTheNames) {
  TypeTable earlier = Document<Events>::types();
  std::erase_if(earlier, detail::is_names_mark);
  earlier.push_back(detail::Descriptors::struct_of("varve.version.1", "", {}));
  const Events value = orders::Deleted{7};
  must(detail::create_heap(files_, k_path, earlier, detail::encoder_of(value), {}));
  EXPECT_TRUE(Document<Events>::open(files_, k_path));
  EXPECT_EQ(Document<Grown>::open_evolving(files_, k_path).error().reason, "schema-mismatch");
  EXPECT_EQ(evolved<Events>().index(), 1U);
  EXPECT_EQ(std::get<later::orders::Deleted>(evolved<Grown>()).id, 7);
}

namespace first {
struct Item {
  std::map<std::string, std::vector<std::string>> notes;
  short price = 0;
  int count = 0;
  VARVE_KLADDE_CHECKED_STRUCT(Item, notes, price, count)
};
}  // namespace first
namespace third {
struct Item {
  int stock = 0;
  std::int64_t amount = -1;
  VARVE_KLADDE_CHECKED_STRUCT(Item, stock, amount)
  VARVE_KLADDE_RENAMED(price, cost, amount)
  VARVE_KLADDE_RENAMED(count, stock)
  VARVE_KLADDE_REMOVED(colour, notes)
};
}  // namespace third
struct Derived : third::Item {
  int added = 5;
  // NOLINTNEXTLINE(bugprone-derived-method-shadowing-base-method): it replaces the base's fields
  VARVE_KLADDE_CHECKED_STRUCT(Derived, added, amount, stock)
};
struct WithBoth {
  int price = 0;
  int amount = 0;
  VARVE_KLADDE_CHECKED_STRUCT(WithBoth, price, amount)
};

template <class Item>
using Deep = std::map<int, PackedVector<std::optional<variant<int, Item>>>>;
const first::Item k_item{{{"secret", {"a", "b"}}}, 300, 4};

TEST_F(DocumentRenaming, AFieldIsRenamedOrRemovedAtAnyDepth) {
  must(Document<Deep<first::Item>>::create(files_, k_path, {{1, {k_item, 9, k_item}}}));
  const auto items = evolved<Deep<third::Item>>().at(1);
  const auto& last = std::get<third::Item>(*items.at(2));
  EXPECT_EQ(last.amount, 300);
  EXPECT_EQ(last.stock, 4);
  EXPECT_FALSE(base::as_text(must(files_.get(k_path))).contains("secret"));
  EXPECT_EQ(Document<Deep<first::Item>>::open_evolving(files_, k_path).error().reason,
            "schema-mismatch");
}

TEST_F(DocumentRenaming, ADerivedStructInheritsTheChanges) {
  must(Document<first::Item>::create(files_, k_path, k_item));
  const auto item = evolved<Derived>();
  EXPECT_EQ(std::tuple(item.added, item.amount, item.stock), std::tuple(5, 300, 4));
}

TEST_F(DocumentRenaming, ARenameNeverOverwritesAField) {
  must(Document<WithBoth>::create(files_, k_path, {1, 2}));
  EXPECT_THAT(Document<third::Item>::open_evolving(files_, k_path).error().message,
              ::testing::StartsWith("/price is in the file, but the program has no such field"));
}

TEST_F(DocumentRenaming, AFieldThatNoDocumentCanLoadIsNotRemoved) {
  TypeTable stored = Document<first::Item>::types();
  stored.front().fields.front().type = static_cast<std::uint32_t>(stored.size());
  stored.emplace_back().kind = TypeKind::opaque;
  const auto declared = detail::DefaultsCollector::run<third::Item>();
  EXPECT_THAT(detail::match_types(stored, declared.table, declared.changes).error().message,
              ::testing::StartsWith("/notes has a type that no document declares"));
}

TEST_F(DocumentRenaming, InfoShowsTheVersion) {
  must(Document<int>::create(files_, k_path));
  EXPECT_FALSE(shown_version());
  must(files_.erase(k_path));
  EXPECT_EQ(shown_version(Migrations<int>(731)).value().text(), "731");  // still in the journal
  EXPECT_EQ(shown_version(Migrations<int>(731).then<int>(std::identity())).value().text(), "732");
  {
    const auto store = must(Store::open(files_, k_path));
    const Id schema = store->roots().schema_table;
    Transaction zeroing;
    zeroing.write(schema, 0, base::Bytes(store->size(schema)));
    must(store->commit(zeroing));
  }
  EXPECT_TRUE(shown_version().value().is_null());
}

}  // namespace
}  // namespace varve::kladde::test::renaming
