// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve sql`: conditions that SQLite puts together from several scans, and those that a filter
// without a column cannot answer.
#include <gmock/gmock.h>

#include "tests/cli/fixture_faces.hpp"

namespace varve::test {
namespace {

using testing::HasSubstr;

// SQLite scans once for each side of an OR and leaves out the rows that it knows already.
TEST(SqlConditions, AnOrGivesEachRowOfEitherSideOnce) {
  const struct {
    const char* store;
    const char* table;
    const char* pushed;
    const char* plain;
  } k_cases[] = {
      {"jss/plan", "log", "seq <= 20 or seq >= 2600", "+seq <= 20 or +seq >= 2600"},
      {"jss/plan", "log", "kind = 'delete' or collection = 'app.bsky.feed.like'",
       "+kind = 'delete' or +collection = 'app.bsky.feed.like'"},
      {"jss/plan", "log", "kind = 'create' or collection = 'app.bsky.feed.post'",
       "+kind = 'create' or +collection = 'app.bsky.feed.post'"},
      {"jss/plan", "state", "collection = 'app.bsky.feed.like' or did < 'did:plc:c'",
       "+collection = 'app.bsky.feed.like' or +did < 'did:plc:c'"},
      {"jss/plan", "state",
       "collection = 'app.bsky.feed.like' or did in (select max(did) from log)",
       "+collection = 'app.bsky.feed.like' or +did in (select max(did) from log)"},
      {"tay/stores/valid/boundaries", "log", "seq < 4 or type = 'finished'",
       "+seq < 4 or +type = 'finished'"},
      {"tay/stores/valid/boundaries", "state", "state = 'available' or queue_key = 'q'",
       "+state = 'available' or +queue_key = 'q'"},
      {"arena/b-txn2-format2", "state", "id = 'v1' or id in ('v2', 'a1')",
       "+id = 'v1' or +id in ('v2', 'a1')"},
      {"kladde/04-journal-all-records.kladde", "log", "id = 1 or id in (2, 3)",
       "+id = 1 or +id in (2, 3)"},
      {"kladde/04-journal-all-records.kladde", "state", "id = 1 or id in (2, 3)",
       "+id = 1 or +id in (2, 3)"},
  };
  std::size_t found = 0;
  for (const auto& c : k_cases) {
    const std::string store = (shared_path("fixtures") / c.store).string();
    const std::string rows = std::string("select line from ") + c.table + " where ";
    const RunResult pushed = run_real({"sql", store, rows + c.pushed + " order by 1", "--csv"});
    const RunResult plain = run_real({"sql", store, rows + c.plain + " order by 1", "--csv"});
    EXPECT_EQ(pushed.exit_code, 0) << pushed.err;
    EXPECT_EQ(pushed.out, plain.out) << c.table << ": " << c.pushed;
    found += lines_of(plain.out).size() - 1;
  }
  EXPECT_GT(found, 100U);
}

// No row has such a column: a condition that the filter cannot take finds nothing, which would look
// like an answer.
TEST(SqlConditions, AnArgumentIsRefusedWhereItCannotBeOne) {
  const std::string store = shared_path("fixtures/arena/b-txn2-format2").string();
  const auto ask = [&](const char* where) {
    return run_real({"sql", store, std::string("select frame from log where ") + where, "--csv"});
  };
  for (const char* where : {"id = 'v1' or frame = 0", "id <> 'v1'", "id like 'v%'", "id > 'a'"}) {
    const RunResult refused = ask(where);
    EXPECT_EQ(refused.exit_code, 64) << where << "\n" << refused.out;
    EXPECT_THAT(refused.err, HasSubstr("column id only takes a value")) << where;
  }
  EXPECT_EQ(ask("id = 'v1' and frame >= 0").exit_code, 0);
  EXPECT_EQ(run_real({"sql", store, "select distinct id from log where id = 'v1'", "--csv"}).out,
            "id\r\nv1\r\n");
}

// The scan takes one condition on an argument, and SQLite cannot check another one.
TEST(SqlConditions, OfTwoConditionsOnAnArgumentNoneIsDropped) {
  const std::string store = shared_path("fixtures/arena/b-txn2-format2").string();
  const RunResult option =
      run_real({"sql", store, "--id", "v1", "select count(*) from log where id = 'nope'"});
  EXPECT_EQ(option.exit_code, 64) << option.out;
  EXPECT_THAT(option.err, HasSubstr("--id and a condition on the column id"));
  const RunResult lists = run_real(
      {"sql", store, "select frame from log where id in ('v1', 'x') and id in ('nope', 'y')"});
  EXPECT_EQ(lists.exit_code, 64) << lists.out;
  EXPECT_EQ(run_real({"sql", store, "--csv",
                      "select frame from log where id = (select 'v1') and id = (select 'nope')"})
                .out,
            "frame\r\n");
  EXPECT_EQ(run_real({"sql", store, "--id", "v1", "--csv", "select count(*) from log"}).out,
            "count(*)\r\n4\r\n");
}

// A name that is no UTF-8 still makes a JSON object.
TEST(SqlConditions, AnyNameOfAColumnIsAKey) {
  const std::string store = shared_path("fixtures/jss/one_event.jss").string();
  EXPECT_EQ(run_real({"sql", store, "select 1 as \"a\xFF\"", "--json"}).out, "{\"a\\\\xFF\":1}\n");
}

std::string replaced_everywhere(std::string text, std::string_view from, std::string_view to) {
  for (std::size_t at = text.find(from); at != text.npos; at = text.find(from, at + to.size())) {
    text.replace(at, from.size(), to);
  }
  return text;
}

// A materialized copy of a table keeps the affinities of its columns and takes no conditions.
TEST(SqlConditions, PushdownNeverChangesTheRows) {
  // @ is the column; # is one of its values, and $ another.
  constexpr const char* k_conditions[] = {
      "@ = #",
      "@ in (#, $, null)",
      "@ in ($, 1.0, x'00')",
      "@ = upper(#) collate nocase",
      "@ = upper(#) collate nocase or @ = upper($) collate nocase",
      "@ = (# || ' ') collate rtrim or @ = $",
      "upper(#) collate nocase = @ or upper($) collate nocase = @",
      "@ in (select upper(#) collate nocase)",
      "@ collate nocase in (upper(#), upper($))",
      "(@, 1) in (select upper(#) collate nocase, 1)",
      "(@, 1) in (values (#, 1), ($, 1))",
      "(@, 1) > (#, 0)",
      "@ = cast(# as real)",
      "@ = cast(# as text)",
      "@ = cast(# as blob)",
      "@ in (select cast(# as integer) union select cast($ as integer))",
      "@ in (select cast(# as text))",
      "@ in (#, $) and @ in ($, 0)",
      "@ > # or @ = $",
      "@ between # - 0.5 and $ + 0.5",
      "@ is # or @ is null",
      "@ not in (#)",
      "@ glob substr(#, 1, 8) || '.*'",
  };
  const struct {
    const char* store;
    const char* table;
    std::vector<std::string> columns;
  } k_tables[] = {
      {"jss/all_kinds.jss",
       "log",
       {"seq", "witnessed_at", "indexed_at", "did", "collection", "kind"}},
      {"jss/all_kinds.jss", "state", {"did", "collection"}},
      {"tay/stores/valid/boundaries", "log", {"seq", "time", "type", "job_id"}},
      {"tay/stores/valid/boundaries", "state", {"job_id", "state", "queue_key"}},
      {"arena/b-txn2-format2", "state", {"id"}},
      {"kladde/04-journal-all-records.kladde", "log", {"id"}},
      {"kladde/04-journal-all-records.kladde", "state", {"id"}},
  };
  for (const auto& c : k_tables) {
    const std::string store = (shared_path("fixtures") / c.store).string();
    const auto ask = [&](const std::string& statement) {
      const RunResult run = run_real({"sql", store, "--csv", "--threads", "1", statement});
      EXPECT_EQ(run.exit_code, 0) << statement << "\n" << run.err;
      return run.out;
    };
    const std::string table = c.table;
    for (const std::string& column : c.columns) {
      const auto literal = [&](const char* extreme) {
        std::string statement = "select quote(^(@)) from " + table + " where length(@) > 0";
        statement = replaced_everywhere(replaced_everywhere(statement, "^", extreme), "@", column);
        return replaced_everywhere(replaced_everywhere(lines_of(ask(statement)).at(1), "\r", ""),
                                   "\"", "");
      };
      const std::string least = literal("min");
      const std::string greatest = literal("max");
      for (std::string condition : k_conditions) {
        condition = replaced_everywhere(replaced_everywhere(condition, "@", column), "$", greatest);
        const std::string rest =
            " where " + replaced_everywhere(condition, "#", least) + " order by 1";
        EXPECT_EQ(ask("select line from " + table + rest),
                  ask("with copy as materialized (select *, line from " + table +
                      " limit 1e9) select line from copy" + rest))
            << c.store << " " << table << rest;
      }
    }
  }
}

TEST(SqlConditions, ANumberIsNotPushedDownAsText) {
  const RunResult run =
      run_real({"sql", shared_path("fixtures/tay/stores/valid/boundaries").string(), "--plan",
                "select job_id from state where queue_key = cast(7 as integer)"});
  EXPECT_THAT(run.out, testing::ContainsRegex("\"pushed_down\": ?\\{\\}"));
}

TEST(SqlConditions, ATimeComparedWithADateInQuotesIsRefused) {
  const struct {
    const char* store;
    const char* table;
    const char* column;
  } k_times[] = {{"jss/all_kinds.jss", "log", "witnessed_at"},
                 {"jss/all_kinds.jss", "log", "indexed_at"},
                 {"jss/all_kinds.jss", "records", "witnessed_at"},
                 {"tay/stores/valid/boundaries", "log", "time"},
                 {"tay/stores/valid/boundaries", "state", "inserted_at"}};
  for (const auto& c : k_times) {
    const auto ask = [&](const std::string& statement) {
      return run_real(
          {"sql", (shared_path("fixtures") / c.store).string(),
           replaced_everywhere(replaced_everywhere(statement, "@", c.column), "#", c.table)});
    };
    for (const char* statement :
         {"select 1 from # where @ >= '2026-07-01'", "select 1 from # where '2026' > @",
          "select 1 from # where @ <> '2026-07-01T00:00:00Z'",
          "select 1 from # where @ between '2026-07-01' and '2026-08-01'",
          "select 1 from # where @ > date('now', '-1 day')",
          "select 1 from # where @ < strftime('%Y-%m', 'now')",
          "select 1 from # where not (+@ < '2026-07-01') or random() = 0",
          "select 1 from # where @ not in (1, 2, '2026-07-01')",
          "select sum(case when @ < '2026-07-01' then 1 end) from #",
          "select count(*) from # having max(@) > '2026-07-01'",
          "with c as materialized (select @ as t from #) select 1 from c where t > '2026-07-01'",
          "with d(day) as (values ('2026-07-01'), ('2026-07-02')) select 1 from d cross join # "
          "on @ > day"}) {
      const RunResult run = ask(statement);
      EXPECT_EQ(run.exit_code, 64) << c.column << ": " << statement;
      EXPECT_THAT(run.err, HasSubstr("varve_time(")) << c.column << ": " << statement;
    }
    for (const char* statement :
         {"select 1 from # where @ >= unixepoch('2026-07-01') * 1000000",
          "select 1 from # where @ >= varve_time('2026-07-01') or @ < varve_time('1h ago') / 1000",
          "select 1 from # where @ >= strftime('%s', '2026-07-01') * 1000000",
          "select 1 from # where date(@ / 1000000, 'unixepoch') >= '2026-07-01'",
          "select 1 from # where @ > '1783000000000000' or cast(@ as text) = 'x'",
          "select case when @ > 5 then 'late' else 'early' end, @ > 7 from # order by @",
          "select @ from # union select 'total'"}) {
      const RunResult run = ask(statement);
      EXPECT_EQ(run.exit_code, 0) << c.column << ": " << statement << "\n" << run.err;
    }
  }
}

TEST(SqlConditions, VarveTimeSelectsTheSameRowsAsSince) {
  const std::string store = (shared_path("fixtures") / "jss/plan").string();
  const auto sql = [&](const std::string& statement) {
    return run_real({"sql", "--csv", store, statement});
  };
  const std::string middle =
      lines_of(sql("select witnessed_at from log where seq > 1300").out).at(1);
  for (const std::string& time : {std::to_string(std::stoll(middle)) + "us",
                                  std::string("2000-01-01 01:00+01"), std::string("+9999w")}) {
    const RunResult run =
        sql("select seq from log where witnessed_at >= varve_time('" + time + "')");
    EXPECT_EQ(run.err, "");
    EXPECT_EQ(lines_of(run.out).size() - 1,
              lines_of(run_real({"cat", "--since", time, store}).out).size())
        << time;
  }
  EXPECT_THAT(run_real({"sql", "--plan", store,
                        "select seq from log where witnessed_at >= varve_time('@7')"})
                  .out,
              HasSubstr("\"since\":7000000"));
  EXPECT_EQ(run_real({"sql", "--json", store, "select varve_time(null) as t"}).out,
            "{\"t\":null}\n");

  const RunResult doubtful = sql("select varve_time(1783166400 + seq) from log");
  EXPECT_EQ(doubtful.exit_code, 64);
  EXPECT_THAT(lines_of(doubtful.err), testing::ElementsAre(HasSubstr("for seconds, write")));
  const RunResult refused = sql("select varve_time('soon')");
  EXPECT_EQ(refused.exit_code, 64);
  EXPECT_THAT(refused.err, HasSubstr("varve_time('soon'): not a time"));
}

}  // namespace
}  // namespace varve::test
