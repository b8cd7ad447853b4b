// SPDX-License-Identifier: MIT OR Apache-2.0
// Durable containers: compared with the standard library's, after reopening, cuts and crashes.
#include "tests/kladde/counting.hpp"
#include "varve/kladde_document.hpp"

#include <random>

#include "kladde/commands/view.hpp"
#include "tests/kladde/scripted.hpp"

namespace varve::kladde::test {
namespace {

struct Branch {
  std::int16_t weight = 0;
  bool open = false;
  std::vector<Branch> children;
  VARVE_KLADDE_STRUCT(Branch, weight, open, children)
  bool operator==(const Branch&) const = default;
};

struct Garden {
  std::string name;
  std::vector<std::string> rows;
  std::map<std::string, std::vector<double>> harvest;
  std::unordered_map<std::uint32_t, std::uint64_t> counts;
  Branch tree;
  VARVE_KLADDE_STRUCT(Garden, name, rows, harvest, counts, tree)
  bool operator==(const Garden&) const = default;
};

using GardenFile = Document<Garden>;

enum class Soil : std::int16_t { clay = 300, sand = -1, loam = 0 };
VARVE_KLADDE_ENUM(Soil, clay, sand, loam)

struct Fallow {
  VARVE_KLADDE_STRUCT(Fallow)
  bool operator==(const Fallow&) const = default;
};

struct Planted {
  std::int64_t day = 0;
  std::string crop;
  VARVE_KLADDE_STRUCT(Planted, day, crop)
  bool operator==(const Planted&) const = default;
};

// Stored in both slotted and packed places.
struct Bed {
  Soil soil = Soil::loam;
  std::variant<Fallow, Planted> use;
  std::optional<std::vector<std::uint16_t>> yields;
  VARVE_KLADDE_STRUCT(Bed, soil, use, yields)
  bool operator==(const Bed&) const = default;
};

struct Shelf {
  SmallVector<SmallString> labels;
  Bed bed;
  VARVE_KLADDE_STRUCT(Shelf, labels, bed)
  bool operator==(const Shelf&) const = default;
};

// A packed root.
struct Shed {
  SmallString name;
  SmallVector<Shelf> near;
  PackedVector<Shelf> far;
  std::vector<Bed> beds;
  std::map<std::uint8_t, PackedVector<std::int32_t>> rain;
  VARVE_KLADDE_STRUCT(Shed, name, near, far, beds, rain)
  bool operator==(const Shed&) const = default;
};

// Applies the same random mutations to a document and to a plain value.
class Gardener {
 public:
  void mutate(const Ref<Garden>& root, Garden& model) {
    switch (below(5)) {
      case 0:
        return mutate_string(root.field(&Garden::name), model.name);
      case 1:
        return mutate_vector(root.field(&Garden::rows), model.rows, word());
      case 2:
        return mutate_map(root.field(&Garden::harvest), model.harvest, word(),
                          std::vector<double>(below(3), 0.5));
      case 3:
        return mutate_map(root.field(&Garden::counts), model.counts,
                          static_cast<std::uint32_t>(below(60)), std::uint64_t{random_()});
      default:
        return mutate_tree(root.field(&Garden::tree), model.tree);
    }
  }
  void mutate(const Ref<Shed>& root, Shed& model) {
    const Shelf shelf{{word(50), word(50)}, bed()};
    switch (below(6)) {
      case 0:
        return mutate_string(root.field(&Shed::name), model.name, 100);
      case 1:
      case 2:
        return mutate_inside(root.field(&Shed::near), model.near, shelf);
      case 3:
        return mutate_inside(root.field(&Shed::far), model.far, shelf);
      case 4:
        return mutate_inside(root.field(&Shed::beds), model.beds, bed());
      default:
        return mutate_map(root.field(&Shed::rain), model.rain, static_cast<std::uint8_t>(below(4)),
                          {-1, INT32_MIN, static_cast<std::int32_t>(below(200))});
    }
  }
  std::size_t below(std::size_t bound) { return random_() % bound; }

 private:
  std::string word(std::size_t bound = 4) {
    const std::size_t length = below(bound);
    return std::string(length, static_cast<char>('a' + below(4)));
  }
  Bed bed() {
    return below(2) == 0 ? Bed{Soil::sand, Fallow{}, std::nullopt}
                         : Bed{Soil::clay, Planted{-70, word()}, std::vector<std::uint16_t>()};
  }
  void mutate(const Ref<Bed>& ref, Bed& model) {
    const auto use = ref.field(&Bed::use);
    const auto yields = ref.field(&Bed::yields);
    EXPECT_EQ(must(use.index()), model.use.index());
    EXPECT_EQ(must(yields.has_value()), model.yields.has_value());
    if (auto* planted = std::get_if<Planted>(&model.use); planted != nullptr && below(2) == 0) {
      planted->day = static_cast<std::int64_t>(random_()) >> below(64);
      must(use.as<Planted>().field(&Planted::day).set(planted->day));
      mutate_string(use.as<Planted>().field(&Planted::crop), planted->crop);
    } else if (model.yields && below(3) != 0) {
      mutate_vector(yields.value(), *model.yields, std::uint16_t{500});
    } else {
      must(ref.set(model = bed()));
    }
  }
  void mutate(const Ref<SmallString>& ref, SmallString& model) { mutate_string(ref, model, 80); }
  void mutate(const Ref<Shelf>& ref, Shelf& model) {
    if (below(3) == 0) {
      return mutate(ref.field(&Shelf::bed), model.bed);
    }
    mutate_inside(ref.field(&Shelf::labels), model.labels, word(70));
  }
  template <class V>
  void mutate_inside(const Ref<V>& ref, V& model, const typename V::value_type& value) {
    if (model.empty() || below(3) == 0) {
      return mutate_vector(ref, model, value);
    }
    const std::size_t at = below(model.size());
    mutate(ref.at(at), model[at]);
    EXPECT_TRUE(must(ref.at(model.size() - 1).get()) == model.back());
  }
  template <class S>
  void mutate_string(const Ref<S>& ref, S& model, std::size_t bound = 4) {
    const std::string text = word(below(2) == 0 ? bound : 2);
    const std::size_t at = below(model.size() + 1) / (1 + below(8));
    const std::size_t length = below(model.size() - at + 1);
    must(ref.replace(at, length, text));
    model.replace(at, length, text);
    must(ref.append(text));
    model += text;
    EXPECT_EQ(must(ref.size()), model.size());
  }
  template <class V>
  void mutate_vector(const Ref<V>& ref, V& model, const typename V::value_type& value) {
    const std::size_t at = below(model.size() + 1);
    const auto position = model.begin() + static_cast<std::ptrdiff_t>(at);
    const std::size_t choice = below(at == model.size() ? 2 : 5);
    if (choice == 0) {
      must(ref.push_back(value));
      model.push_back(value);
    } else if (choice == 1) {
      must(ref.insert(at, value));
      model.insert(position, value);
    } else if (choice == 2) {
      must(ref.erase(at));
      model.erase(position);
    } else if (choice == 3) {
      must(ref.pop_back());
      model.pop_back();
    } else {
      must(ref.at(at).set(value));
      model[at] = value;
    }
    EXPECT_EQ(must(ref.size()), model.size());
  }
  template <class M>
  void mutate_map(const Ref<M>& ref, M& model, const typename M::key_type& key,
                  const typename M::mapped_type& value) {
    EXPECT_EQ(must(ref.find(key)), model.contains(key) ? std::optional(model[key]) : std::nullopt);
    if (below(3) == 0) {
      EXPECT_EQ(must(ref.erase(key)), model.erase(key) == 1);
    } else {
      must(ref.put(key, value));
      model[key] = value;
    }
    EXPECT_EQ(must(ref.size()), model.size());
    EXPECT_EQ(must(ref.contains(key)), model.contains(key));
  }
  void mutate_tree(const Ref<Branch>& ref, Branch& model) {
    const auto children = ref.field(&Branch::children);
    if (!model.children.empty() && below(2) == 0) {
      const std::size_t at = below(model.children.size());
      return mutate_tree(children.at(at), model.children[at]);
    }
    mutate_vector(children, model.children, Branch{-3, true, std::vector<Branch>(below(2))});
  }

  std::mt19937_64 random_{35};
};

// The findings of verify about the value: leaks, dangling pointers, bytes of another type.
std::string value_findings(io::FileSystem& files) {
  FindingList findings;
  must(must(format().open(files, k_path, {}))->verify({}, findings));
  std::string out;
  for (const Finding& finding : findings.findings()) {
    if (finding.unit == "types" || finding.code == word::dangling_root) {
      out += finding.message;
    }
  }
  return out;
}

template <class T>
Result<T> read_document(io::FileSystem& files) {
  StoreOptions options;
  options.read_only = true;
  VARVE_ASSIGN(auto document, Document<T>::open(files, k_path, options));
  return document.root().get();
}

std::string root_as_json(io::FileSystem& files) {
  FindingList findings;
  return must(must(format().open(files, k_path, {}))->get("/", {}, findings))
      .document.find("resolved")
      ->text();
}

std::unexpected<Error> abandoned() { return fail(ErrorCode::io, "test", "abandoned"); }

template <class T>
void compare_with_the_standard_library(T model) {
  io::SimulatedFileSystem files({nullptr, false});
  must(must(Document<T>::create(files, k_path, model)).close());
  Gardener gardener;
  for (int run = 0; run < 12; ++run) {
    auto document = must(Document<T>::open(files, k_path));
    CountingFiles counted(files);
    auto reader = must(Document<T>::open(counted, k_path, {.read_only = true}));
    const auto read_root = reader.root();
    counted.take();
    for (int step = 0; step < 60; ++step) {
      gardener.mutate(document.root(), model);
      T changed = model;
      const bool keep = gardener.below(3) != 0;
      const auto done = document.transact([&]() -> Result<void> {
        for (int i = 0; i < 4; ++i) {
          gardener.mutate(document.root(), changed);
        }
        EXPECT_TRUE(must(document.root().get()) == changed);
        return keep ? Result<void>() : abandoned();
      });
      ASSERT_EQ(done.has_value(), keep);
      model = keep ? changed : model;
      ASSERT_TRUE(must(document.root().get()) == model) << run << " " << step;
      if (step % (1 + run) == 0) {
        if (step % 5 == 0) {
          must(document.flush());
        }
        must(reader.refresh());
        ASSERT_TRUE(must(read_root.get()) == model) << run << " " << step;
        ASSERT_EQ(counted.take().opens, 0U) << "loaded again at " << run << " " << step;
      }
    }
    must(run % 2 == 0 ? document.close() : document.sync());
    ASSERT_TRUE(must(read_document<T>(files)) == model);
    ASSERT_EQ(value_findings(files), "");
  }
  must(must(Document<T>::open(files, k_path)).root().set({}));
  EXPECT_EQ(must(Store::open(files, k_path))->ids().size(), 2U) << "the root and the schema";
}

template <class T>
void cut_the_journal_at_every_byte(int steps) {
  io::SimulatedFileSystem files({nullptr, false});
  auto document = must(Document<T>::create(files, k_path));
  std::vector<T> history(1);
  Gardener gardener;
  for (int step = 0; step < steps; ++step) {
    history.push_back(history.back());
    must(document.transact([&]() -> Result<void> {
      gardener.mutate(document.root(), history.back());
      return {};
    }));
  }
  const Journal journal = must(open_strictly(files, k_path)).journal;
  ASSERT_EQ(journal.pages.size(), 1U);
  base::Bytes bytes = files.get(k_path).value();
  std::size_t position = history.size() - 1;
  for (std::uint64_t cut = journal.stop_place.offset; cut-- > 0;) {
    bytes[journal.pages[0] * k_page_bytes + cut] = std::byte{0};
    const auto cut_files = memory(bytes);
    const T value = must(read_document<T>(*cut_files));  // fails on a dangling pointer
    while (history[position] != value) {
      ASSERT_GT(position--, 0U) << cut;
    }
  }
  EXPECT_TRUE(history[position] == T{});
}

TEST(Containers, AgreeWithTheStandardLibraryAndLeakNothing) {
  compare_with_the_standard_library(Garden{"plot", {"beans"}, {{"k", {1.5}}}, {{7, 8}}, {}});
}

TEST(Containers, PackedValuesAndEnumsAgreeWithTheStandardLibraryAndLeakNothing) {
  compare_with_the_standard_library(Shed{std::string(200, 's'), {}, {{{"hoe"}, {}}}, {}, {}});
}

TEST(Containers, AJournalCutAtAnyByteGivesAValueOfTheHistory) {
  cut_the_journal_at_every_byte<Garden>(30);
  cut_the_journal_at_every_byte<Shed>(20);
}

TEST(Containers, FindAllAgreesWithFindAcrossBatches) {
  io::SimulatedFileSystem files({nullptr, false});
  auto document = must(Document<std::map<std::string, std::uint32_t>>::create(files, k_path));
  const auto map = document.root();
  std::vector<std::string> keys;
  std::vector<std::optional<std::uint32_t>> expected(600);
  for (std::uint32_t i = 0; i < expected.size(); ++i) {
    keys.push_back(std::to_string(i));
  }
  EXPECT_EQ(must(map.find_all(keys)), expected);
  for (std::uint32_t i = 0; i < expected.size(); i += 3) {
    must(map.put(keys[i], expected[i].emplace(i)));
  }
  must(map.erase("3"));
  expected[3].reset();
  EXPECT_EQ(must(map.find_all(keys)), expected);
}

TEST(Containers, ASmallStringSpillsAbove128BytesAndReturnsBelow64) {
  io::SimulatedFileSystem files({nullptr, false});
  auto document = must(Document<SmallString>::create(files, k_path, std::string(128, 'a')));
  const auto text = document.root();
  const auto root = [&] { return bytes_of(must(open_strictly(files, k_path)).recovered.at(1)); };
  EXPECT_EQ(root().size(), 129U);
  must(text.append("b"));
  EXPECT_EQ(root(), hex("ff 03"));
  must(text.replace(0, 65, ""));
  EXPECT_EQ(root(), hex("ff 03"));
  must(text.replace(0, 1, ""));
  EXPECT_EQ(root().size(), 64U);
  EXPECT_EQ(value_findings(files), "");
}

TEST(Containers, EnumsHaveTheirFixedAndPackedEncodings) {
  io::SimulatedFileSystem files({nullptr, false});
  const Bed bed{Soil::clay, Planted{-2, ""}, std::nullopt};
  using Both = std::map<bool, PackedVector<Bed>>;
  must(Document<Both>::create(files, k_path, {{true, {bed}}}));
  EXPECT_EQ(bytes_of(must(open_strictly(files, k_path)).recovered.at(1)), hex("ac02 01 03 00 00"));
  EXPECT_EQ(root_as_json(files),
            R"({"true":[{"soil":"clay","use":{"Planted":{"day":-2,"crop":""}},)"
            R"("yields":"None"}]})");
  must(files.erase(k_path));
  must(Document<Bed>::create(files, k_path));
  EXPECT_EQ(bytes_of(must(open_strictly(files, k_path)).recovered.at(1)), base::Bytes(2 + 16 + 5));
}

TEST(Containers, ReferencesThroughEnumsAndPackedVectorsAreChecked) {
  io::SimulatedFileSystem files({nullptr, false});
  const Shelf shelf{{}, {Soil::sand, Planted{1, "kale"}, std::nullopt}};
  auto document = must(Document<Shed>::create(files, k_path, {"", {}, {shelf, shelf}, {}, {}}));
  const auto far = document.root().field(&Shed::far);
  const auto bed = far.at(1).field(&Shelf::bed);
  const auto crop = bed.field(&Bed::use).as<Planted>().field(&Planted::crop);
  must(document.root().field(&Shed::name).set("moves the pointer"));
  must(far.at(0).field(&Shelf::labels).push_back("moves the element"));
  EXPECT_EQ(must(crop.get()), "kale");
  EXPECT_FALSE(bed.field(&Bed::yields).value().push_back(1));
  const Error unlisted = bed.field(&Bed::soil).set(static_cast<Soil>(7)).error();
  EXPECT_EQ(unlisted.reason, "enum");
  EXPECT_EQ(unlisted.message,
            "/far/1/bed/soil: the value 7 of the enum Soil is not a stored enumerator; declare one "
            "for it without skipping it, or for flags specialise StoredAs");
  must(bed.field(&Bed::use).set(Fallow{}));
  EXPECT_FALSE(crop.append("!"));
  must(far.insert(0, shelf));
  EXPECT_FALSE(bed.get());
  EXPECT_FALSE(far.at(3).get() || far.erase(1, SIZE_MAX));
}

TEST(Containers, CreationIsAtomic) {
  const Garden initial{"new", {std::string(5000, 'r')}, {}, {}, {}};
  io::CrashOptions options;
  options.max_candidates = small_run() ? 20 : 1000;
  const auto outcome = varve::test::every_crash(
      io::SimulatedFileSystem().image(),
      [&](io::SimulatedFileSystem& files, Promises& promises) {
        must(GardenFile::create(files, k_path, initial));
        promises.acknowledge(1);
      },
      [&](io::SimulatedFileSystem& files, const Claim& claim) -> std::string {
        if (claim.acknowledged > 0 && !files.identity_of(k_path)) {
          return "the file is missing";
        }
        auto document = GardenFile::open_evolving(files, k_path, initial);
        if (!document) {
          return document.error().text();
        }
        const bool intact = must(document->root().get()) == initial;
        return intact && files.paths().size() == 1 ? "" : "another value, or a leftover file";
      },
      options);
  EXPECT_EQ(outcome.problems, 0U) << outcome.first_problem;
  EXPECT_GT(outcome.report.states, 3U);
  EXPECT_TRUE(varve::test::publish_row("kladde: documents", "create", outcome));
}

TEST(Containers, AnotherTypeIsRefusedWithoutWriting) {
  io::SimulatedFileSystem files({nullptr, false});
  must(must(GardenFile::create(files, k_path)).root().field(&Garden::name).set("unflushed"));
  const std::uint64_t before = files.hash();
  EXPECT_EQ(Document<Branch>::open_evolving(files, k_path).error().reason, "schema-mismatch");
  EXPECT_EQ(GardenFile::create(files, k_path).error().system_errno, EEXIST);
  EXPECT_EQ(files.hash(), before);
}

TEST(Containers, AMissingOrSharedAllocationIsRefused) {
  io::SimulatedFileSystem files;
  using Texts = std::vector<std::string>;
  for (const bool shared : {false, true}) {
    const std::string path = shared ? "/shared" : "/missing";
    must(Document<Texts>::create(files, path, {std::string(301, 'a'), std::string(301, 'b')}));
    auto store = must(Store::open(files, path));
    // The vector's allocation is created after those of its elements.
    const std::vector<Id> ids = store->ids();
    ASSERT_EQ(store->size(ids.at(1)), 301U);
    Transaction change;
    if (shared) {
      base::Bytes element(store->size(ids.at(2)) / 2);
      must(store->read(ids.at(2), 0, element));
      change.write(ids.at(2), static_cast<std::uint32_t>(element.size()), element);
    } else {
      change.free(ids.at(1));
    }
    must(store->commit(change));
    must(store->close());
    EXPECT_EQ(Document<Texts>::open(files, path).error().reason,
              shared ? word::cycle : word::dangling);
  }
}

TEST(Containers, FailedMutationsChangeNothing) {
  io::SimulatedFileSystem files({nullptr, false});
  const Garden initial{"é", {"a", "b"}, {}, {}, {}};
  auto document = must(GardenFile::create(files, k_path, initial));
  const auto rows = document.root().field(&Garden::rows);
  EXPECT_FALSE(rows.set({"valid", "\xFF"}));
  EXPECT_FALSE(rows.at(2).get() || rows.erase(1, 2) || rows.insert(3, "c"));
  EXPECT_FALSE(document.root().field(&Garden::name).replace(1, 0, "x"));
  EXPECT_FALSE(document.root().field(&Garden::harvest).at("none").push_back(1));
  EXPECT_FALSE(document.transact([&] { return document.flush(); }));
  EXPECT_THROW((void)document.transact([&]() -> Result<void> {
    must(rows.pop_back());
    throw std::runtime_error("abandoned");
  }),
               std::runtime_error);
  files.set_fault(io::Fault{0, io::FaultKind::no_space, true, io::mask_of(io::CallKind::allocate)});
  EXPECT_EQ(rows.push_back(std::string(100'000, 'x')).error().system_errno, ENOSPC);
  files.set_fault(std::nullopt);
  EXPECT_TRUE(must(document.root().get()) == initial);
  const auto second = rows.at(1);
  must(rows.erase(0));
  EXPECT_FALSE(second.set("stale"));
  must(document.close());
  EXPECT_EQ(must(read_document<Garden>(files)).rows, std::vector<std::string>{"b"});
  EXPECT_EQ(value_findings(files), "");
}

TEST(Containers, AMapHasUpstreamsLayout) {
  io::SimulatedFileSystem files({nullptr, false});
  auto document = must(Document<std::map<std::string, std::uint32_t>>::create(files, k_path));
  must(document.root().put("a", 1));
  must(document.root().put("b", 2));
  must(document.root().erase("a"));
  const auto slots = [&] { return bytes_of(must(open_strictly(files, k_path)).recovered.at(4)); };
  EXPECT_EQ(slots(), hex("00 03000000 01000000  01 05000000 02000000"));
  must(document.root().put("c", 3));
  EXPECT_EQ(slots(), hex("01 06000000 03000000  01 05000000 02000000"));
}

struct SampleNotes {
  std::string title;
  std::vector<std::string> lines;
  VARVE_KLADDE_STRUCT(SampleNotes, title, lines)
};

TEST(Containers, OpenTheSampleWithUpstreamsLayouts) {
  VARVE_REQUIRE_SHARED();
  const auto files = memory(bytes_of(
      varve::test::read_file(varve::test::shared_path("samples/kladde/derived-old-notes.kladde"))));
  const SampleNotes notes = must(must(Document<SampleNotes>::open(*files, k_path)).root().get());
  EXPECT_EQ(notes.title, "today");
  EXPECT_EQ(notes.lines, std::vector<std::string>{"wrote a doc"});
}

}  // namespace
}  // namespace varve::kladde::test
