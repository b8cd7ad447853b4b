// SPDX-License-Identifier: MIT OR Apache-2.0
// The loadable extension inside the stock sqlite3 shell: the same rows as `varve sql`, damage that
// is not passed over, hostile arguments.
#include <gmock/gmock.h>
#include <sqlite3.h>

#include "tests/cli/fake_format.hpp"
#include "tests/store/probe_stores.hpp"

namespace varve::test {
namespace {

using testing::HasSubstr;

fs::path extension() {
  return fs::path(VARVE_TEST_TOOL).parent_path() / "../../bindings/sqlite/varve_sqlite.so";
}

// Runs the shell over a script that follows the loading of the extension.
RunResult shell(const std::string& script, const std::string& database = ":memory:") {
  RunOptions options;
  options.input = ".bail on\n.load " + extension().string() + "\n" + script;
  // glibc then overwrites all memory that is freed.
  options.environment = {{"GLIBC_TUNABLES", "glibc.malloc.perturb=85:glibc.malloc.tcache_count=0"}};
  return run_command({"sqlite3", "-batch", "-init", "/dev/null", database}, options);
}

class SqliteExtension : public testing::Test {
 protected:
  void SetUp() override {
    if (!fs::exists(extension())) {
      GTEST_SKIP() << "the extension was not built";
    }
    if (run_command({"sqlite3", "-version"}).exit_code != 0) {
      GTEST_SKIP() << "there is no sqlite3 shell";
    }
  }
  static std::string fixture(const char* path) { return (shared_path("fixtures") / path).string(); }
};

TEST_F(SqliteExtension, GivesTheRowsOfVarveSql) {
  const struct {
    const char* store;
    const char* table;
    const char* query;
  } k_cases[] = {
      {"jss/plan", "log", "select seq, did, record from e where seq between 2 and 40"},
      {"jss/plan", "log", "select collection, count(*) as n from e group by 1"},
      {"jss/plan", "state",
       "select did, count(*) as n from e group by 1 order by 2 desc, 1 limit 5"},
      {"jss/plan", "log", "select seq from e order by seq desc limit 3"},
      {"jss/plan", "segments", "select name, bytes from e"},
      {"tay/stores/valid/boundaries", "log", "select line from e where type = 'inserted'"},
      {"tay/stores/valid/boundaries", "units", "select unit, count(*) as n from e group by 1"},
      {"arena/b-txn2-format2", "log", "select line from e where id in ('v1', 'v2')"},
      {"kladde/04-journal-all-records.kladde", "log", "select line, bytes is null as n from e"},
      {"jss/invalid/block_bit_flipped.jss", "findings", "select code, offset, message from e"},
  };
  for (const auto& c : k_cases) {
    const std::string store = fixture(c.store);
    std::string query = c.query;
    const RunResult host = shell(".mode csv\n.headers on\ncreate virtual table e using varve('" +
                                 store + "', '" + c.table + "');\n" + query + ";\n");
    EXPECT_EQ(host.exit_code, 0) << host.err;
    query.replace(query.find(" from e") + 6, 1, c.table);
    const RunResult ours = run_real({"sql", store, query, "--csv"});
    EXPECT_EQ(host.out, ours.out) << query;
    EXPECT_GT(lines_of(host.out).size(), 1U) << query;
  }
}

TEST_F(SqliteExtension, ADateOfAnUnconvertedTimeIsRefused) {
  const std::string open = "create virtual table e using varve('" + fixture("jss/plan") + "');\n";
  const RunResult refused = shell(open + "select date(witnessed_at) from e;\n");
  EXPECT_EQ(refused.out, "");
  EXPECT_THAT(refused.err, HasSubstr("date(witnessed_at / 1000000, 'unixepoch')"));
  EXPECT_EQ(shell(open + "select date(witnessed_at / 1000000, 'unixepoch') from e;\n").err, "");
}

TEST_F(SqliteExtension, AHoleEndsAQueryOfTheLogOrTheState) {
  const ScratchDirectory scratch;
  const std::string store = scratch / "archive";
  make_probe_store(*find_format("jss"), io::posix_file_system(), store, 3);
  fs::remove(fs::path(store) / "seg_0000000001.jss");
  const std::string open = "create virtual table e using varve('" + store + "', '";
  for (const char* table : {"log", "state"}) {
    const RunResult refused = shell(open + table + "');\nselect count(*) from e;\n");
    EXPECT_EQ(refused.out, "");
    EXPECT_THAT(refused.err, HasSubstr("records 4 to 6 are missing")) << table;
  }
  EXPECT_EQ(shell(open + "log');\nselect count(*) from e where seq > 6;\n").out, "3\n");
  EXPECT_EQ(shell(open + "log', 'skip damage');\nselect count(*) from e;\n").out, "6\n");
}

TEST_F(SqliteExtension, ALiveTableHasHiddenAccountsOnlyOnRequest) {
  const ScratchDirectory scratch;
  const std::string store = scratch / "archive";
  ASSERT_EQ(run_real({"init", "--format", "jss", store}).exit_code, 0);
  const std::string events =
      R"({"kind":"create","did":"did:plc:a","collection":"app.bsky.feed.post",)"
      R"("rkey":"1","record":{}}
{"kind":"account","did":"did:plc:a","record":{"active":false,"status":"takendown"}}
)";
  ASSERT_EQ(run_real({"append", store}, events).exit_code, 0);
  const auto count = [&](const std::string& arguments) {
    return shell("create virtual table e using varve('" + store + "', " + arguments +
                 ");\nselect count(*) from e;\n")
        .out;
  };
  EXPECT_EQ(count("'posts'"), "0\n");
  EXPECT_EQ(count("'posts_log'"), "1\n");
  EXPECT_EQ(count("'posts', 'include hidden'"), "1\n");
  EXPECT_EQ(count("'state', 'strict', 'include hidden'"), "1\n");
}

TEST_F(SqliteExtension, DamageEndsAQueryUnlessItIsToBeSkipped) {
  const std::string store = fixture("jss/invalid/block_bit_flipped.jss");
  const std::string count = "select count(*) from e;\n";
  const RunResult refused = shell("create virtual table e using varve('" + store + "');\n" + count);
  EXPECT_NE(refused.exit_code, 0);
  EXPECT_EQ(refused.out, "");
  EXPECT_THAT(refused.err, HasSubstr("'skip damage'"));
  const RunResult skipped =
      shell("create virtual table e using varve('" + store + "', 'log', 'skip damage');\n" + count);
  EXPECT_EQ(skipped.exit_code, 0) << skipped.err;
  EXPECT_EQ(skipped.out, std::to_string(lines_of(run_real({"cat", store}).out).size()) + "\n");
  // A torn tail is what a live store has.
  const std::string torn = fixture("jss/active_torn_body.jss");
  const RunResult live = shell("create virtual table e using varve('" + torn + "');\n" + count);
  EXPECT_EQ(live.exit_code, 0) << live.err;
  EXPECT_EQ(live.out, std::to_string(lines_of(run_real({"cat", torn}).out).size()) + "\n");
}

TEST_F(SqliteExtension, ARefusedLogIsNoEmptyState) {
  const std::string torn = fixture("tay/stores/invalid/tail-record-payload");
  const RunResult refused = shell("create virtual table e using varve('" + torn +
                                  "', 'state');\nselect count(*) from e;\n");
  EXPECT_NE(refused.exit_code, 0);
  EXPECT_EQ(refused.out, "");
  EXPECT_THAT(refused.err, HasSubstr("its state is not known"));
  const RunResult partial = shell("create virtual table e using varve('" + torn +
                                  "', 'state', 'skip damage');\nselect count(*) from e;\n");
  EXPECT_EQ(partial.exit_code, 0) << partial.err;
  EXPECT_EQ(partial.out,
            std::to_string(lines_of(run_real({"state", "--partial", torn}).out).size()) + "\n");
}

TEST_F(SqliteExtension, HostileArguments) {
  const std::string store = fixture("jss/one_event.jss");
  const std::string k_arguments[] = {
      "",
      "''",
      "'/no/such/path'",
      "'/etc/passwd'",
      "'" + store + "', 'nothing'",
      "'" + store + "', 'log', 'skip'",
      "'" + store + "', 'log', 'skip damage', 'more'",
      "'" + store + "', 'log\"; drop table x; --'",
      "''''''",
      "'" + std::string(100'000, 'x') + "'",
  };
  for (const std::string& arguments : k_arguments) {
    const RunResult result = shell("create virtual table e using varve(" + arguments +
                                   ");\nselect 'made' from sqlite_schema;\n");
    EXPECT_NE(result.exit_code, 0) << arguments.substr(0, 100);
    EXPECT_EQ(result.out, "");
    EXPECT_THAT(result.err, HasSubstr("varve: ")) << arguments.substr(0, 100);
  }
  const RunResult written = shell("create virtual table e using varve('" + store +
                                  "');\ninsert into e(seq) values (1);\n");
  EXPECT_NE(written.exit_code, 0);
}

// The table is part of a database; a view of that database, which may be a stranger's, cannot reach
// the files that it names.
TEST_F(SqliteExtension, IsKeptInADatabaseButOutOfItsViews) {
  const ScratchDirectory scratch;
  const std::string database = (scratch / "kept.db").string();
  const std::string store = fixture("jss/one_event.jss");
  EXPECT_EQ(shell("create virtual table e using varve('" + store +
                      "');\ncreate view v as select * from e;\n",
                  database)
                .exit_code,
            0);
  EXPECT_EQ(shell("select count(*) from e;\n", database).out, "1\n");
  const RunResult through_view = shell("select count(*) from v;\n", database);
  EXPECT_NE(through_view.exit_code, 0);
  EXPECT_THAT(through_view.err, HasSubstr("unsafe use of virtual table"));
  EXPECT_EQ(shell("drop view v; drop table e; select count(*) from sqlite_schema;\n", database).out,
            "0\n");
}

// A connection may live for days beside a writer.
TEST_F(SqliteExtension, AStatementSeesWhatWasWrittenBeforeIt) {
  const ScratchDirectory scratch;
  const std::string jss = (scratch / "a.jss").string();
  const std::string arena = (scratch / "arena").string();
  const std::string line = (scratch / "line").string();
  ASSERT_EQ(run_tool({"init", "--format", "jss", jss}).exit_code, 0);
  write_file(line, "{\"kind\":\"sync\",\"did\":\"did:plc:a\"}\n");
  varve::test::copy_tree(fixture("arena/b-txn2-format2"), arena);
  const std::string look = "select count(*) from j;\nselect count(*) > 0 from a;\n";
  const std::string tool = ".shell " VARVE_TEST_TOOL " ";
  const RunResult result = shell(
      "create virtual table j using varve('" + jss + "');\ncreate virtual table a using varve('" +
      arena + "', 'state');\n" + look + tool + "append " + jss + " <" + line + " >/dev/null\n" +
      tool + "compact " + arena + " >/dev/null\n" + look + look);
  EXPECT_EQ(result.exit_code, 0) << result.err;
  EXPECT_EQ(result.out, "0\n1\n1\n1\n1\n1\n");
}

// A typed table's columns come from the version of the store that was opened first.
TEST_F(SqliteExtension, ATypedTableOutlivesItsFirstVersion) {
  const ScratchDirectory scratch;
  const std::string jss = (scratch / "a.jss").string();
  const std::string line = (scratch / "line").string();
  ASSERT_EQ(run_tool({"init", "--format", "jss", jss}).exit_code, 0);
  write_file(line,
             R"({"kind":"create","did":"did:plc:a","collection":"app.bsky.feed.post","rkey":"k",)"
             R"("rev":"r","record":{"text":"hello"}})"
             "\n");
  const std::string look = "select count(*), max(text) from p;\n";
  const RunResult result = shell("create virtual table p using varve('" + jss + "', 'posts');\n" +
                                 look + ".shell " VARVE_TEST_TOOL " append " + jss + " <" + line +
                                 " >/dev/null\n" + look + look);
  EXPECT_EQ(result.exit_code, 0) << result.err;
  EXPECT_EQ(result.out, "0|\n1|hello\n1|hello\n");
}

// A host may leave a statement unfinished for long: the others see what was written all the same.
TEST_F(SqliteExtension, AnUnfinishedStatementHoldsNoOtherBack) {
  const ScratchDirectory scratch;
  const std::string arena = (scratch / "arena").string();
  varve::test::copy_tree(fixture("arena/b-txn2-format2"), arena);
  sqlite3* host = nullptr;
  ASSERT_EQ(sqlite3_open(":memory:", &host), SQLITE_OK);
  sqlite3_db_config(host, SQLITE_DBCONFIG_ENABLE_LOAD_EXTENSION, 1, nullptr);
  ASSERT_EQ(sqlite3_load_extension(host, extension().c_str(), nullptr, nullptr), SQLITE_OK);
  const std::string make = "create virtual table a using varve('" + arena + "', 'state')";
  ASSERT_EQ(sqlite3_exec(host, make.c_str(), nullptr, nullptr, nullptr), SQLITE_OK);
  sqlite3_stmt* unfinished = nullptr;
  ASSERT_EQ(sqlite3_prepare_v2(host, "select * from a", -1, &unfinished, nullptr), SQLITE_OK);
  ASSERT_EQ(sqlite3_step(unfinished), SQLITE_ROW);
  ASSERT_EQ(run_tool({"compact", arena}).exit_code, 0);
  EXPECT_EQ(sqlite3_exec(host, "select count(*) from a", nullptr, nullptr, nullptr), SQLITE_OK)
      << sqlite3_errmsg(host);
  sqlite3_finalize(unfinished);
  EXPECT_EQ(sqlite3_close(host), SQLITE_OK);
}

TEST_F(SqliteExtension, RefusesATimeComparedWithADateInQuotes) {
  for (const char* where : {"witnessed_at >= '2026-07-01'", "indexed_at < date('now')",
                            "indexed_at in (1, 2, '2026-07-01')"}) {
    const RunResult run =
        shell("create virtual table e using varve('" + fixture("jss/all_kinds.jss") +
              "');\nselect count(*) from e where " + where + ";\n");
    EXPECT_THAT(run.err, HasSubstr("varve_time(")) << where << "\n" << run.out;
  }
}

TEST_F(SqliteExtension, ConvertsTimesAndLogsDoubtfulOnes) {
  const RunResult run = shell(
      ".log stderr\nselect varve_time('1970-01-01 01:01+01'), varve_time('30s');\n"
      "select varve_time('soon');\n");
  EXPECT_EQ(run.out, "60000000|30000000\n");
  EXPECT_THAT(run.err, HasSubstr("write '30s ago'"));
  EXPECT_THAT(run.err, HasSubstr("varve_time('soon'): not a time"));
}

TEST_F(SqliteExtension, HonoursTheCollationOfAHostColumn) {
  const RunResult run =
      shell("create virtual table e using varve('" + fixture("jss/all_kinds.jss") +
            "');\n"
            "create table t (a text collate nocase, b text collate nocase);\n"
            "insert into t values ('DELETE', 'SYNC');\n"
            "select count(*) from t cross join e on t.a = e.kind or t.b = e.kind;\n"
            "select count(*) from e where +kind in ('delete', 'sync');\n");
  const auto counts = lines_of(run.out);
  ASSERT_EQ(counts.size(), 2U) << run.err;
  EXPECT_EQ(counts[0], counts[1]);
  EXPECT_NE(counts[0], "0");
}

}  // namespace
}  // namespace varve::test
