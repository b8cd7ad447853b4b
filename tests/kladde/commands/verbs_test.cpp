// SPDX-License-Identifier: MIT OR Apache-2.0
// The writing verbs of the built program: init, append, recover, compact, backup; copies by cat
// --full.
#include <gmock/gmock.h>

#include <fstream>

#include "store/follow.hpp"
#include "tests/kladde/helpers.hpp"
#include "tests/kladde/load.hpp"
#include "varve/kladde_store.hpp"
#include "varve/store.hpp"

namespace varve::kladde::test {
namespace {

using testing::HasSubstr;
using testing::Not;
using varve::test::run_tool;
using varve::test::RunOptions;
using varve::test::RunResult;
using varve::test::ScratchDirectory;

class Verbs : public ::testing::Test {
 protected:
  std::string path(const std::string& name) const { return (scratch_ / name).string(); }
  std::string fixture(const std::string& name) const {
    return varve::test::copy_tree(fixture_path(name), scratch_ / (name + ".kladde")).string();
  }
  static RunResult run(std::vector<std::string> arguments, const std::string& input = {}) {
    RunOptions options;
    options.input = input;
    return run_tool(std::move(arguments), options);
  }
  static std::string out(std::vector<std::string> arguments) {
    const RunResult result = run(std::move(arguments));
    EXPECT_EQ(result.exit_code, 0) << result.err;
    return result.out;
  }
  ScratchDirectory scratch_;
};

TEST_F(Verbs, InitMakesAnEmptyStore) {
  EXPECT_EQ(run({"init", "--format", "kladde", path("s")}).exit_code, 0);
  EXPECT_EQ(std::filesystem::file_size(path("s")), 2 * k_page_bytes);
  EXPECT_EQ(out({"state", path("s")}), "");
  EXPECT_EQ(run({"init", "--format", "kladde", path("s")}).exit_code, 73);
  EXPECT_EQ(run({"verify", path("s")}).exit_code, 0);
}

TEST_F(Verbs, CatFullIntoAppendCopiesTheStore) {
  VARVE_REQUIRE_SHARED();
  for (const std::string name : {"03-consolidator-state", "04-journal-all-records", "07-reuse",
                                 "09-table-leaves", "18-vector"}) {
    SCOPED_TRACE(name);
    const std::string source = fixture(name);
    const std::string copy = path(name + "-copy");
    out({"init", "--format", "kladde", copy});
    const RunResult appended = run({"append", "--ack", copy}, out({"cat", "--full", source}));
    EXPECT_EQ(appended.exit_code, 0) << appended.err;
    EXPECT_THAT(appended.err, HasSubstr("all durable"));
    EXPECT_EQ(out({"state", copy}), out({"state", source}));
    const auto header = [&](const std::string& store) {
      const std::string text = out({"cat", "--full", store});
      return text.substr(0, text.find('\n'));
    };
    EXPECT_EQ(header(copy), header(source));
    EXPECT_EQ(out({"cat", copy}), "");  // folded when it closed
  }
}

TEST_F(Verbs, AppendKeepsTransactionsWhole) {
  out({"init", "--format", "kladde", path("s")});
  const std::string two = R"({"txn":0,"op":"write","id":1,"offset":0,"bytes":{"$bytes":"YWJj"}})"
                          "\n"
                          R"({"txn":0,"op":"splice","id":1,"offset":1,"old_len":1,"hex":"5859"})"
                          "\n"
                          R"({"op":"resize","id":2,"size":3})"
                          "\n";
  const RunResult done = run({"append", "--sync", "each", "--ack", path("s")}, two);
  // The third line ends the first transaction and is one of its own.
  EXPECT_EQ(done.out, "{\"acknowledged\":3}\n");
  EXPECT_EQ(out({"state", path("s")}),
            "{\"id\":1,\"size\":4,\"bytes\":{\"$bytes\":\"YVhZYw\"}}\n"
            "{\"id\":2,\"size\":3,\"bytes\":{\"$bytes\":\"AAAA\"}}\n");
  // A bad line in a transaction takes the whole transaction with it.
  const RunResult bad = run({"append", path("s")}, R"({"txn":5,"op":"free","id":1})"
                                                   "\n"
                                                   R"({"txn":5,"op":"fly","id":1})"
                                                   "\n");
  EXPECT_EQ(bad.exit_code, 64);
  EXPECT_THAT(bad.err, HasSubstr("line 2"));
  EXPECT_THAT(out({"state", path("s")}), HasSubstr("{\"id\":1,"));
}

TEST(Appender, ARefusedLineDoesNotStandInTheWayOfTheNext) {
  io::SimulatedFileSystem files;
  const Format& format = *find_format("kladde");
  must(format.init(files, k_path, {}));
  const auto appender = must(format.open_appender(files, k_path, {}));
  EXPECT_FALSE(appender->append_line(R"({"op":"free","id":0})"));
  EXPECT_TRUE(appender->append_line(R"({"op":"resize","id":1,"size":4})"));
  // Of a transaction either all or nothing, whichever of its lines is refused.
  EXPECT_TRUE(appender->append_line(R"({"txn":7,"op":"resize","id":2,"size":4})"));
  EXPECT_FALSE(appender->append_line(R"({"txn":7,"op":"resize","id":0,"size":4})"));
  EXPECT_FALSE(appender->append_line(R"({"txn":7,"op":"resize","id":3,"size":4})"));
  EXPECT_TRUE(appender->append_line(R"({"txn":8,"op":"resize","id":4,"size":4})"));
  must(appender->end_of_input());
  EXPECT_EQ(must(appender->sync()), 2U);
  must(appender->close());
  const auto store = must(Store::open(files, k_path, {}));
  EXPECT_EQ(store->ids(), (std::vector<Id>{1, 4}));
}

TEST_F(Verbs, RecoverFoldsTheJournal) {
  const std::string store = fixture("04-journal-all-records");
  const std::string state = out({"state", store});
  const std::string before = varve::test::tree_snapshot(store);
  EXPECT_THAT(out({"recover", "--dry-run", store}), HasSubstr("fold the journal into epoch 2"));
  EXPECT_EQ(varve::test::tree_snapshot(store), before);
  EXPECT_THAT(out({"recover", store}), HasSubstr("wrote"));
  EXPECT_EQ(out({"state", store}), state);
  EXPECT_EQ(out({"cat", store}), "");
  EXPECT_THAT(out({"recover", store}), HasSubstr("nothing to write"));
  EXPECT_EQ(run({"recover", fixture("edge/b13-data-page-bit")}).exit_code, 2);
}

// Behind a hurt transaction there may be whole ones. The fold gives their place away.
TEST_F(Verbs, RecoverTellsWhatItLeavesBehind) {
  const std::string store = fixture("04-journal-all-records");
  const std::string healthy = out({"recover", "--dry-run", "--json", store});
  EXPECT_THAT(healthy, Not(HasSubstr("left_behind")));
  const Journal journal = must(open_strictly(io::posix_file_system(), store)).journal;
  std::fstream file(store, std::ios::in | std::ios::out | std::ios::binary);
  file.seekp(static_cast<std::streamoff>(journal.stop_place.file_offset()) - 1);
  file.put('x');  // of the last transaction's checksum
  file.close();
  const std::string hurt = out({"recover", "--dry-run", "--json", store});
  EXPECT_THAT(hurt, HasSubstr("unproven-tail"));
  EXPECT_THAT(hurt, HasSubstr("left_behind_offset"));
}

// Damage to a transaction looks like a torn write, although later ones follow it.
TEST(JournalTail, ACommandSavesItBeforeItsPagesAreUsedAgain) {
  const Format& format = *find_format("kladde");
  const std::string folder = std::string(k_path) + ".lost+found";
  const auto intact = memory_store();
  {
    const auto store = must(Store::open(*intact, k_path));
    for (const std::string& text : {std::string("first"), std::string("second"),
                                    std::string(2 * k_page_bytes, '-') + "third"}) {
      commit_write(*store, 1, 0, text);
    }
  }
  base::Bytes bytes = intact->get(k_path).value();
  must(format.recover(*intact, k_path, {}));
  EXPECT_FALSE(intact->identity_of(folder));

  std::fill_n(&bytes.at(base::as_text(bytes).find("second")), 4, std::byte{0});
  for (const std::string_view verb : {"recover", "compact", "append"}) {
    SCOPED_TRACE(verb);
    const auto files = memory(bytes);
    WriteRequest dry_run;
    dry_run.dry_run = true;
    EXPECT_THAT(must(format.recover(*files, k_path, dry_run)).actions.at(0).what,
                HasSubstr(".lost+found"));
    EXPECT_FALSE(files->identity_of(folder));
    if (verb == "append") {
      must(format.open_appender(*files, k_path, {}));
    } else {
      must(verb == "recover" ? format.recover(*files, k_path, {})
                             : format.compact(*files, k_path, {}));
    }
    std::string saved;
    for (const std::string& name : files->paths(folder)) {
      saved += base::as_text(files->get(folder + '/' + name).value());
    }
    EXPECT_TRUE(saved.contains("third"));
  }

  for (const io::FaultKind kind : {io::FaultKind::no_space, io::FaultKind::io_error}) {
    const auto files = memory(bytes);
    files->set_fault(io::Fault{0, kind, true, io::mask_of(io::CallKind::make_directory)});
    const auto report = format.recover(*files, k_path, {});
    ASSERT_EQ(report.has_value(), kind == io::FaultKind::no_space);
    EXPECT_TRUE(report ? report->actions.at(0).what.starts_with("could not save")
                       : files->get(k_path).value() == bytes);
  }
}

// The journal of the last flush was cut off when the store was closed: once its header is hurt, the
// one before governs, and what was flushed last is in free pages.
TEST_F(Verbs, AHurtNewerHeaderIsToldAndSavedBeforeItsPagesAreUsedAgain) {
  const std::string store = path("s");
  out({"init", "--format", "kladde", store});
  const auto append = [&](int id) {
    return run({"append", store}, R"({"op":"write","id":)" + std::to_string(id) +
                                      R"(,"offset":0,"hex":")" + std::string(2000, '5') + "\"}\n");
  };
  EXPECT_EQ(append(1).exit_code, 0);
  EXPECT_EQ(append(2).exit_code, 0);
  std::fstream(store, std::ios::in | std::ios::out | std::ios::binary).seekp(40).put('X');
  for (const char* verb : {"state", "cat"}) {
    const RunResult shown = run({verb, store});
    EXPECT_EQ(shown.exit_code, 0);
    EXPECT_THAT(shown.err, HasSubstr("an older state may be shown")) << verb;
  }
  EXPECT_THAT(out({"verify", store}), HasSubstr("an older state may be shown"));
  EXPECT_THAT(out({"recover", store}), HasSubstr("newer_header"));
  const RunResult appended = append(3);
  EXPECT_EQ(appended.exit_code, 0) << appended.err;
  EXPECT_THAT(appended.err, HasSubstr("save a copy of a corrupt newer header"));
  std::string saved;
  for (const auto& entry : std::filesystem::directory_iterator(scratch_ / ".")) {
    if (entry.path().filename().string().starts_with("s.lost-header-")) {
      saved = entry.path().string();
    }
  }
  EXPECT_THAT(out({"state", saved}), HasSubstr("\"id\":2,"));
  EXPECT_EQ(run({"state", store}).err, "");
}

// The leaf that is hurt may have had newer statements about anything that the others still name.
TEST_F(Verbs, APartialStateSaysThatItMayBeOlder) {
  const char* const may_be_older = "as it was before a later change";
  const RunResult leaf = run({"state", "--partial", fixture("edge/b16-leaf-bit")});
  EXPECT_EQ(leaf.exit_code, 2);
  EXPECT_THAT(leaf.err, HasSubstr(may_be_older));
  const RunResult data = run({"state", "--partial", fixture("edge/b13-data-page-bit")});
  EXPECT_EQ(data.exit_code, 2);
  EXPECT_THAT(data.err, Not(HasSubstr(may_be_older)));
}

// The writer folds its journal when it closes, before anybody looks again: both logs are empty.
TEST_F(Verbs, FollowTellsThatALogCameAndWent) {
  out({"init", "--format", "kladde", path("s")});
  struct WriterBetweenPolls final : store::FollowOutput {
    Result<bool> write(std::string_view line) override {
      ADD_FAILURE() << line;
      return true;
    }
    bool flush() override { return true; }
    void interrupted(const model::Continuity& how) override { ADD_FAILURE() << how.text(); }
    bool wait(std::chrono::milliseconds) override {
      if (++polls == 1) {
        EXPECT_EQ(run({"append", file}, "{\"op\":\"resize\",\"id\":5,\"size\":8}\n").exit_code, 0);
      }
      return polls == 1;
    }
    std::string file;
    int polls = 0;
  } writer;
  store::FollowRequest request;
  request.path = writer.file = path("s");
  FindingList findings;
  const auto followed =
      store::follow(*find_format("kladde"), io::posix_file_system(), request, writer, findings);
  ASSERT_FALSE(followed);
  EXPECT_EQ(exit_code(followed.error()), 66);
  EXPECT_EQ(followed.error().reason, model::k_gap_reason);
  EXPECT_THAT(followed.error().message, HasSubstr("record 0 is missing"));
}

TEST_F(Verbs, BackupCopiesAStoreWithItsJournal) {
  const std::string store = fixture("16-runs");
  out({"backup", store, "-o", path("copy")});
  EXPECT_EQ(varve::test::read_file(scratch_ / "copy/16-runs.kladde"),
            varve::test::read_file(store));
  EXPECT_EQ(out({"state", path("copy")}), out({"state", store}));
}

TEST_F(Verbs, CompactLeavesAShorterFileThatDiffFindsTheSame) {
  for (const std::string dialect : {"a", "b"}) {
    SCOPED_TRACE(dialect);
    const std::string store = path("s" + dialect);
    const std::string copy = path("copy" + dialect);
    const std::vector<std::string> both = {"--dialect", dialect};
    const auto with = [&](std::vector<std::string> arguments) {
      arguments.insert(arguments.end(), both.begin(), both.end());
      return arguments;
    };
    out(with({"init", "--format", "kladde", store}));
    std::string lines;
    const auto write = [&](int id, const std::string& hex) {
      lines +=
          R"({"op":"write","id":)" + std::to_string(id) + R"(,"offset":0,"hex":")" + hex + "\"}\n";
    };
    for (int id = 1; id <= 300; ++id) {
      write(id, std::string(1800, id % 2 == 0 ? 'a' : 'b'));
    }
    for (int id = 1; id <= 300; ++id) {
      if (id % 3 != 0) {
        lines += R"({"op":"free","id":)" + std::to_string(id) + "}\n";
      }
    }
    write(3, "00112233");
    // One flush after the first half, so that what is freed then was in pages.
    const std::size_t half = lines.find(R"({"op":"free")");
    EXPECT_EQ(run(with({"append", store}), lines.substr(0, half)).exit_code, 0);
    EXPECT_EQ(run(with({"append", store}), lines.substr(half)).exit_code, 0);
    std::filesystem::copy_file(store, copy);
    EXPECT_THAT(out(with({"compact", "--dry-run", store})), HasSubstr("rewrite sparse pages"));
    EXPECT_EQ(varve::test::read_file(store), varve::test::read_file(copy));
    out(with({"compact", store}));
    EXPECT_LT(std::filesystem::file_size(store) * 2, std::filesystem::file_size(copy));
    EXPECT_EQ(out(with({"state", store})), out(with({"state", copy})));
    const RunResult same = run(with({"diff", copy, store}));
    EXPECT_EQ(same.exit_code, 0) << same.out << same.err;
    EXPECT_EQ(run(with({"verify", store})).exit_code, 0);
    // A diff that could tell.
    EXPECT_EQ(run(with({"append", store}), "{\"op\":\"free\",\"id\":3}\n").exit_code, 0);
    EXPECT_EQ(run(with({"diff", copy, store})).exit_code, 4);
  }
}

TEST_F(Verbs, DialectBIsWrittenAndReadOnlyWhenAskedFor) {
  out({"init", "--format", "kladde", "--dialect", "b", path("s")});
  std::string lines;
  for (int i = 1; i <= 40; ++i) {
    lines += R"({"op":"write","id":)" + std::to_string(i) +
             R"(,"offset":3,"bytes":{"$bytes":"YWJj"}})" + "\n";
  }
  EXPECT_EQ(run({"append", "--dialect", "b", path("s")}, lines).exit_code, 0);
  EXPECT_THAT(out({"state", "--dialect", "b", path("s")}),
              HasSubstr(R"({"id":40,"size":6,"bytes":{"$bytes":"AAAAYWJj"}})"));
  EXPECT_EQ(run({"verify", "--dialect", "b", path("s")}).exit_code, 0);
  const RunResult as_a = run({"verify", path("s")});
  EXPECT_EQ(as_a.exit_code, 2);
  EXPECT_THAT(as_a.out + as_a.err, HasSubstr("--dialect b"));
  EXPECT_EQ(run({"state", "--dialect", "c", path("s")}).exit_code, 64);
}

// A store of dialect A whose statements are all Refs reads as a valid, empty one in dialect B.
TEST_F(Verbs, AStoreOfDialectAIsNotEmptiedByDialectB) {
  out({"init", "--format", "kladde", path("s")});
  std::string lines;
  for (int id = 1; id <= 100; ++id) {
    lines += R"({"op":"write","id":)" + std::to_string(id) + R"(,"offset":0,"hex":")" +
             std::string(1800, 'a') + "\"}\n";
  }
  EXPECT_EQ(run({"append", path("s")}, lines).exit_code, 0);
  const auto before = varve::test::read_file(path("s"));
  const RunResult verified = run({"verify", "--dialect", "b", path("s")});
  EXPECT_EQ(verified.exit_code, 0);
  EXPECT_THAT(verified.out, HasSubstr("content-without-size"));
  for (const std::vector<std::string>& verb : std::vector<std::vector<std::string>>{
           {"compact"}, {"compact", "--dry-run"}, {"recover"}, {"append"}}) {
    std::vector<std::string> arguments = verb;
    arguments.insert(arguments.end(), {"--dialect", "b", path("s")});
    const RunResult refused = run(arguments, R"({"op":"free","id":1})"
                                             "\n");
    EXPECT_EQ(refused.exit_code, 3) << verb.front();
    EXPECT_THAT(refused.err, HasSubstr("the store may use dialect a")) << verb.front();
  }
  EXPECT_EQ(varve::test::read_file(path("s")), before);
}

TEST_F(Verbs, ReadingVerbsChangeNothing) {
  for (const std::string name :
       {"15-journal-hole", "edge/b13-data-page-bit", "dialect-b/16-runs"}) {
    SCOPED_TRACE(name);
    const std::string store =
        varve::test::copy_tree(fixture_path(name), scratch_ / "x.kladde").string();
    const std::string before = varve::test::tree_snapshot(store);
    const std::string dialect = name.starts_with("dialect-b") ? "b" : "a";
    for (const std::vector<std::string>& verb : std::vector<std::vector<std::string>>{
             {"info"}, {"verify"}, {"cat", "--full"}, {"state"}, {"explain"}, {"stats"}}) {
      std::vector<std::string> arguments = verb;
      arguments.insert(arguments.end(), {"--dialect", dialect, store});
      EXPECT_LE(run(arguments).exit_code, 2) << verb.front();
    }
    EXPECT_LE(run({"get", "--dialect", dialect, store, "@8200"}).exit_code, 2);
    EXPECT_EQ(varve::test::tree_snapshot(store), before);
    std::filesystem::remove(store);
  }
}

}  // namespace
}  // namespace varve::kladde::test
