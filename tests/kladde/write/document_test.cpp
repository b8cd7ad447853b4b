// SPDX-License-Identifier: MIT OR Apache-2.0
// Durable containers: compared with the standard library's, after reopening, cuts and crashes.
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
  std::size_t below(std::size_t bound) { return random_() % bound; }

 private:
  std::string word() {
    const std::size_t length = below(4);
    return std::string(length, static_cast<char>('a' + below(4)));
  }
  void mutate_string(const Ref<std::string>& ref, std::string& model) {
    const std::string text = word();
    const std::size_t at = below(model.size() + 1);
    const std::size_t length = below(model.size() - at + 1) / 2;
    must(ref.replace(at, length, text));
    model.replace(at, length, text);
    must(ref.append(text));
    model += text;
    EXPECT_EQ(must(ref.size()), model.size());
  }
  template <class T>
  void mutate_vector(const Ref<std::vector<T>>& ref, std::vector<T>& model, const T& value) {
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

Result<Garden> read_garden(io::FileSystem& files) {
  StoreOptions options;
  options.read_only = true;
  VARVE_ASSIGN(auto document, GardenFile::open(files, k_path, options));
  return document.root().get();
}

std::unexpected<Error> abandoned() { return fail(ErrorCode::io, "test", "abandoned"); }

TEST(Containers, AgreeWithTheStandardLibraryAndLeakNothing) {
  io::SimulatedFileSystem files({nullptr, false});
  Garden model{"plot", {"beans"}, {{"k", {1.5}}}, {{7, 8}}, {}};
  must(must(GardenFile::create(files, k_path, model)).close());
  Gardener gardener;
  for (int run = 0; run < 12; ++run) {
    auto document = must(GardenFile::open(files, k_path));
    for (int step = 0; step < 60; ++step) {
      gardener.mutate(document.root(), model);
      Garden changed = model;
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
    }
    must(run % 2 == 0 ? document.close() : document.sync());
    ASSERT_TRUE(must(read_garden(files)) == model);
    ASSERT_EQ(value_findings(files), "");
  }
  must(must(GardenFile::open(files, k_path)).root().set({}));
  EXPECT_EQ(must(Store::open(files, k_path))->ids().size(), 2U) << "the root and the schema";
}

TEST(Containers, AJournalCutAtAnyByteGivesAValueOfTheHistory) {
  io::SimulatedFileSystem files({nullptr, false});
  auto document = must(GardenFile::create(files, k_path));
  std::vector<Garden> history(1);
  Gardener gardener;
  for (int step = 0; step < 30; ++step) {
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
    const Garden value = must(read_garden(*cut_files));  // fails on a dangling pointer
    while (history[position] != value) {
      ASSERT_GT(position--, 0U) << cut;
    }
  }
  EXPECT_TRUE(history[position] == Garden{});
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
        auto document = GardenFile::open_or_create(files, k_path, initial);
        if (!document) {
          return document.error().text();
        }
        const bool intact = must(document->root().get()) == initial;
        return intact && files.paths().size() == 1 ? "" : "another value, or a leftover file";
      },
      options);
  EXPECT_EQ(outcome.problems, 0U) << outcome.first_problem;
  EXPECT_GT(outcome.report.states, 3U);
}

TEST(Containers, AnotherTypeIsRefusedWithoutWriting) {
  io::SimulatedFileSystem files({nullptr, false});
  must(must(GardenFile::create(files, k_path)).root().field(&Garden::name).set("unflushed"));
  const std::uint64_t before = files.hash();
  EXPECT_EQ(Document<Branch>::open_or_create(files, k_path).error().reason, "schema-mismatch");
  EXPECT_EQ(GardenFile::create(files, k_path).error().system_errno, EEXIST);
  EXPECT_EQ(files.hash(), before);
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
  EXPECT_EQ(must(read_garden(files)).rows, std::vector<std::string>{"b"});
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
