// SPDX-License-Identifier: MIT OR Apache-2.0
// What `convert` refuses, and what it leaves after a crash, a failing call or a faulty disk.
#include <thread>

#include "kladde/payload/span_types.hpp"
#include "tests/exhaustive/every_call.hpp"
#include "tests/kladde/convert/converting.hpp"

namespace varve::kladde::test::converting {
namespace {

using testing::HasSubstr;

struct Chain {
  std::vector<Chain> next;
  VARVE_KLADDE_CHECKED_STRUCT(Chain, next)
};

Inventory numbered_stock(std::uint32_t count) {
  Inventory stock;
  for (std::uint32_t number = 0; number < count; ++number) {
    stock[std::string(100, 'k') + std::to_string(number)] = number;
  }
  return stock;
}

TEST_F(Convert, RefusesWhatTheSpanRevisionCannotStore) {
  TypeTable table(2);
  table[0].kind = TypeKind::opaque;
  table[0].library = "lib";
  table[0].name = "Blob";
  table[0].inline_size = 4;
  store_raw(table, {"02000000", "ff"});
  EXPECT_THAT(refusal().text(), HasSubstr("lib::Blob is opaque"));
  table[0] = Type();
  table[0].kind = TypeKind::pointer;
  table[0].references = {1};
  store_raw(table, {"00000000"});
  EXPECT_THAT(refusal().text(), HasSubstr("is null"));
  table[0].references = {0};
  store_raw(table, {"00000000"});
  EXPECT_THAT(refusal().text(), HasSubstr("pointers alone"));
  store_raw(Document<Inventory>::types(),
            {"02000000", "01 03000000 01000000  01 04000000 02000000", "61", "61"});
  EXPECT_THAT(refusal().text(), HasSubstr("the same key twice"));
  EXPECT_EQ(refusal().code, ErrorCode::unsupported);
}

TEST_F(Convert, RefusesAFileThatIsNotADocument) {
  store(Inventory{});
  converted();
  must(files.put(k_path, must(files.get("/new"))));
  EXPECT_THAT(refusal().text(), HasSubstr("already of the span revision"));
  must(files.erase(k_path));
  must(Store::create(files, k_path));
  EXPECT_THAT(refusal().text(), HasSubstr("no typed root value"));
  store(Inventory{});
  const auto raw = must(Store::open(files, k_path));
  Roots roots = raw->roots();
  roots.root_fingerprint[0] ^= std::byte{1};
  raw->set_roots(roots);
  must(raw->close());
  EXPECT_EQ(refusal().reason, word::fingerprint);
}

TEST_F(Convert, RefusesADamagedValue) {
  const std::vector<std::pair<const char*, std::vector<std::string>>> cases = {
      {word::dangling, {"02000000", "01 09000000 01000000"}},
      {word::shared, {"02000000", "01 03000000 01000000  01 03000000 02000000", "61"}},
      {word::cycle, {"02000000", "01 02000000 01000000"}},
      {word::value, {"02000000", "01 03000000 01000000", "ff"}},
      {word::value, {"02000000", "01 00000000 0100"}}};
  for (const auto& [reason, allocations] : cases) {
    store_raw(Document<Inventory>::types(), allocations);
    EXPECT_EQ(refusal().reason, reason);
    EXPECT_EQ(refusal().code, ErrorCode::damaged);
  }
}

TEST_F(Convert, SkipsTheStalePointerOfADeadSlotAndReportsWhatNothingReaches) {
  store_raw(Document<Inventory>::types(),
            {"02000000", "00 09000000 01000000  01 03000000 02000000", "62", "63"});
  EXPECT_EQ(typed_open::value_of<Inventory>(converted()), (Inventory{{"b", 2}}));
  EXPECT_THAT(warnings(), HasSubstr("not part of the root value (1 in all)"));
}

TEST_F(Convert, RefusesACorruptPageOrTransactionOrHeaderButNotATornTail) {
  store(numbered_stock(100));
  base::Bytes intact;
  {
    auto document = must(Document<Inventory>::open(files, k_path, {.defer_sync = true}));
    for (const char* key : {"first in the journal", "second"}) {
      must(document.root().put(key, 1));
    }
    must(document.root().put(std::string(5000, 'x') + "last in the journal", 1));
    intact = must(files.get(k_path));  // before a sync marks the last transaction as complete
  }
  const auto damage = [&](std::size_t offset, const base::Bytes& bytes) {
    must(files.put(k_path, intact));
    must(files.rot(k_path, offset, bytes));
  };
  for (const char* text : {"kkk50", "first in the journal"}) {
    damage(base::as_text(intact).rfind(text), hex("21"));
    EXPECT_EQ(refusal().code, ErrorCode::damaged) << text;
  }
  damage(base::as_text(intact).find("last in the journal"), hex("21"));
  EXPECT_EQ(typed_open::value_of<Inventory>(converted()).size(), 102U);
  EXPECT_THAT(warnings(), HasSubstr("unfinished"));

  must(files.put(k_path, intact));
  auto document = must(Document<Inventory>::open(files, k_path));
  must(document.root().put("only under the newer header", 1));
  const std::uint64_t slot = must(document.status()).epoch % 2;
  must(files.rot(k_path, slot * k_page_bytes, base::Bytes(k_page_bytes)));
  EXPECT_EQ(refusal().code, ErrorCode::damaged);
}

TEST_F(Convert, NeverCopiesTheOlderStateAfterAByteOfAHeaderIsCorrupted) {
  store(Inventory{{"old", 1}});
  for (int generation = 0; generation < 3; ++generation) {
    auto document = must(Document<Inventory>::open(files, k_path));
    if (generation > 0) {
      must(document.root().put(std::to_string(generation), 2));
    }
    const Inventory latest = must(document.root().get());
    must(document.close());
    const base::Bytes intact = must(files.get(k_path));
    for (const std::size_t offset : {0U, 16U, 49U, 60U, 4096U, 4112U, 4145U, 4156U}) {
      SCOPED_TRACE(offset);
      must(files.rot(k_path, offset, base::Bytes{~intact[offset]}));
      std::ignore = files.erase("/new");
      if (const auto result = convert_document(files, k_path, "/new", request); !result) {
        EXPECT_EQ(result.error().code, ErrorCode::damaged) << result.error().text();
      } else {
        EXPECT_EQ(typed_open::value_of<Inventory>(converted()), latest);
      }
      must(files.put(k_path, intact));
    }
  }
}

TEST_F(Convert, RefusesAValueBeyondItsLimits) {
  store(numbered_stock(3000));
  request.max_memory_bytes = 300'000;
  EXPECT_EQ(refusal().code, ErrorCode::limit);
  request = {};
  Chain chain;
  for (int level = 0; level < 200; ++level) {
    chain = Chain{{chain}};
    if (level == 120) {
      store(chain);
      EXPECT_EQ(converted().value.size(), 122U);
    }
  }
  store(chain);
  EXPECT_EQ(refusal().code, ErrorCode::limit);
  EXPECT_THAT(refusal().text(), HasSubstr("256 levels"));
}

TEST_F(Convert, NeverOverwritesAndADryRunWritesNothing) {
  store(numbered_stock(1));
  const std::uint64_t before = files.hash();
  EXPECT_EQ(convert_document(files, k_path, k_path, request).error().system_errno, EEXIST);
  request.dry_run = true;
  EXPECT_EQ(must(convert_document(files, k_path, "/new", request)).actions.size(), 1U);
  EXPECT_EQ(files.hash(), before);

  request.dry_run = false;
  files.set_hook([&](const io::Call& call) {
    if (call.kind == io::CallKind::write) {
      must(files.put("/new", hex("01")));  // by another process
    }
  });
  EXPECT_FALSE(convert_document(files, k_path, "/new", request));
  EXPECT_EQ(must(files.get("/new")), hex("01"));
}

TEST_F(Convert, DiscardsACopyThatReadsBackAsAnotherValue) {
  store(Inventory{{"tea", 1}});
  converted();
  const base::Bytes other = must(files.get("/new"));
  must(files.erase("/new"));
  store(Inventory{{"tea", 2}});
  files.set_hook([&](const io::Call& call) {
    for (const std::string& path : files.paths()) {
      if (call.kind == io::CallKind::sync && !path.ends_with(".kladde")) {
        std::ignore = files.rot(path, 0, other);
      }
    }
  });
  EXPECT_THAT(refusal().text(), HasSubstr("did not read back as the source's value"));
}

TEST(ValueHasher, TellsWhereEachSequenceEnds) {
  const SpanTypes lists = decode_span_types(hex("03 8501 8502 02")).value();
  const auto digest = [&](std::string_view value) {
    return must(digest_span_value(lists, hex(value)));
  };
  EXPECT_NE(digest("02 0101 0102"), digest("02 020102 00"));
}

TEST_F(Convert, SurvivesEveryCrashAndFailingCall) {
  const Inventory stock = numbered_stock(50);
  store(stock);
  files.settle();
  const base::Bytes source = must(files.get(k_path));
  const auto run = [&](io::SimulatedFileSystem& disk, varve::test::Promises& promises) {
    if (convert_document(disk, k_path, "/new", request)) {
      promises.acknowledge(1);
    }
  };
  const auto check = [&](io::SimulatedFileSystem& disk,
                         const varve::test::Claim& claim) -> std::string {
    if (!disk.identity_of("/new")) {
      if (claim.owed() > 0) {
        return "the acknowledged copy is gone";
      }
      must(convert_document(disk, k_path, "/new", request));
    }
    const typed_open::File copy(base::as_text(must(disk.get("/new"))));
    return typed_open::value_of<Inventory>(copy) == stock && must(disk.get(k_path)) == source
               ? ""
               : "another value, or a changed source";
  };
  const auto crashes = varve::test::every_crash(files.image(), run, check);
  EXPECT_EQ(crashes.problems, 0U) << crashes.first_problem;
  EXPECT_GT(crashes.report.states, 5U);
  varve::test::CallOptions options;
  options.crash_candidates = varve::test::small_run() ? 0 : 4;
  const auto calls = varve::test::every_call(files.image(), run, check, options);
  EXPECT_EQ(calls.problems, 0U) << calls.first_problem;
  EXPECT_TRUE(varve::test::publish_row("kladde: documents", "convert", crashes));
  EXPECT_TRUE(varve::test::publish_row("kladde: documents", "convert", calls));
}

TEST(ConvertLive, CopiesOneCommitWhileAWriterFlushesAllTheTime) {
  const varve::test::ScratchDirectory scratch;
  io::FileSystem& files = io::posix_file_system();
  const std::string source = scratch / "stock.kladde";
  const Inventory initial = numbered_stock(500);
  auto document = must(Document<Inventory>::create(files, source, initial));
  const std::jthread writer([&](const std::stop_token& stop) {
    for (std::uint32_t round = 1; !stop.stop_requested(); ++round) {
      Inventory next = initial;
      for (auto& [key, count] : next) {
        count += round;
      }
      must(document.root().set(next));
      must(document.flush());
    }
  });
  for (const char* name : {"a", "b", "c"}) {
    const WriteReport report = must(convert_document(files, source, scratch / name, {}));
    EXPECT_EQ(report.detail.find("warnings")->text(), "[]");
    auto copy =
        typed_open::value_of<Inventory>(typed_open::File(varve::test::read_file(scratch / name)));
    const std::uint32_t round = copy.at(initial.begin()->first);
    for (auto& [key, count] : copy) {
      count -= round;
    }
    EXPECT_TRUE(copy == initial);
  }
}

TEST(ConvertCommand, WritesACopyThatShowsTheSameValue) {
  using varve::test::run_tool;
  const varve::test::ScratchDirectory scratch;
  const std::string source = scratch / "stock.kladde";
  const std::string copy = scratch / "copy.kladde";
  must(must(Document<Inventory>::create(io::posix_file_system(), source, {{"rice", 300}})).close());
  EXPECT_THAT(run_tool({"convert", source}).err, HasSubstr("-o FILE"));
  EXPECT_EQ(run_tool({"convert", source, "-o", copy + '/'}).exit_code, 64);
  const auto done = run_tool({"convert", source, "-o", copy});
  EXPECT_EQ(done.exit_code, 0);
  EXPECT_EQ(done.err, "");
  EXPECT_THAT(done.out, HasSubstr("6a33dc4a1e560e465f7a50543f62c492"));
  EXPECT_THAT(run_tool({"get", copy, "/rice"}).out, HasSubstr("300"));
  EXPECT_EQ(run_tool({"convert", source, "-o", copy}).exit_code, 73);
  EXPECT_EQ(run_tool({"convert", source, "-o", source}).exit_code, 73);

  const std::string empty = scratch / "empty.kladde";
  must(must(Document<std::array<int, 0>>::create(io::posix_file_system(), empty)).close());
  const auto warned = run_tool({"convert", empty, "-o", scratch / "warned", "--json"});
  EXPECT_THAT(warned.err, HasSubstr("warning: an array of length 0"));
  EXPECT_THAT(warned.out, HasSubstr("an array of length 0"));
}

}  // namespace
}  // namespace varve::kladde::test::converting
