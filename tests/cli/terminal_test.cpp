// SPDX-License-Identifier: MIT OR Apache-2.0
// What reaches a terminal or a spreadsheet, and the warnings and refusals that protect them.
#include <gmock/gmock.h>

#include "terminal/style.hpp"
#include "tests/cli/fake_format.hpp"
#include "tests/cli/on_terminal.hpp"

namespace varve::test {
namespace {

using testing::HasSubstr;
using testing::Not;

class UserOutput : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_EQ(run_real({"init", "--format", "jss", store_}).exit_code, 0);
    const std::string row = R"({"kind":"create","did":"did:plc:a","collection":"a.b.c","rev":"r",)"
                            R"("witnessed_at":1783166400000000,"rkey":)";
    ASSERT_EQ(run_real({"append", store_}, row + R"("=1+1","record":{"text":")" +
                                               std::string(300, 'x') + "\"}}\n" + row +
                                               R"("-a,\u202eb","record":{"text":"\u6f22\u5b57"}})")
                  .exit_code,
              0);
  }

  ScratchDirectory scratch_;
  std::string store_ = (scratch_ / "store.jss").string();
};

TEST_F(UserOutput, TheSqlTableFitsTheTerminalButIsCompleteInAPipe) {
  for (const unsigned short columns : std::array<unsigned short, 3>{40, 80, 200}) {
    const RunResult result = on_terminal(columns, {"sql", store_, "select * from log"});
    EXPECT_GE(std::ranges::count(result.out, 'x'), 300) << result.out;
    EXPECT_THAT(result.out, testing::ContainsRegex("\ncollection +a.b.c\n"));
    for (const std::string& line : lines_of(result.out)) {
      EXPECT_LE(terminal::display_width(line), columns) << line;
    }
    EXPECT_EQ(result.err, "");
  }
  EXPECT_EQ(on_terminal(80, {"sql", store_, "select seq from log"}).err, "");
  const std::string piped = run_real({"sql", store_, "select * from log"}).out;
  EXPECT_THAT(piped, HasSubstr(std::string(300, 'x')));
  EXPECT_THAT(piped, HasSubstr("-a,\\u202Eb"));
  EXPECT_EQ(terminal::shortened("\u6f22\u5b57\u6f22", 4), "\u6f22\u2026");
}

TEST_F(UserOutput, LongTextWrapsAndAnAddressStaysInOnePiece) {
  const auto shown = [&](const std::string& query) {
    return on_terminal(40, {"sql", store_, query});
  };
  const std::string text = "'the river keeps a layer of clay in every winter' || char(10, 27) as t";
  EXPECT_EQ(shown("select " + text + ", 12 as n union all select 'end', 3").out,
            "t                                      n\n"
            "------------------------------------  --\n"
            "the river keeps a layer of clay in    12\n"
            "every winter\n\\x1B\n\n"
            "end                                    3\n");
  const std::string uri = "at://" + std::string(33, 'a');
  EXPECT_EQ(shown("select '" + uri + "' as uri, 'a b' as text").out,
            "uri\n  " + uri + "\ntext  a b\n");
  EXPECT_THAT(shown("select zeroblob(9000)").err, HasSubstr("were cut"));
  const std::string pages =
      shown(
          "with recursive t(n) as (select 1 union all select n + 1 from t limit 2000) "
          "select iif(n < 2000, '#', '# the last row is wider') as c from t")
          .out;
  EXPECT_EQ(std::ranges::count(pages, '#'), 2000);
  EXPECT_THAT(pages, testing::EndsWith("\n# the last row is wider\n"));
}

TEST_F(UserOutput, ReportsOnAQueueAreRearrangedOnlyForATerminal) {
  const std::string jobs = (scratch_ / "jobs").string();
  ASSERT_EQ(
      run_real({"init", "--format=tay", "--format-version=2", "--retention=2d", jobs}).exit_code,
      0);
  ASSERT_EQ(run_real({"job", "add", jobs, "--worker", "w"}).exit_code, 0);
  EXPECT_THAT(on_terminal(80, {"info", "--color=never", jobs}).out,
              testing::AllOf(testing::StartsWith("1 job\n  available  1\n"), HasSubstr("48 hours"),
                             Not(HasSubstr("physical_and_semantic"))));
  EXPECT_THAT(run_real({"info", jobs}).out, testing::AllOf(testing::StartsWith("tay version 2"),
                                                           HasSubstr("physical_and_semantic")));
  EXPECT_THAT(on_terminal(80, {"salvage", "--color=never", jobs}).out,
              testing::ContainsRegex("\n  kept +[0-9]+ +[0-9]+ +1 record"));
  EXPECT_THAT(on_terminal(80, {"job", "list", "--long", jobs}).out,
              HasSubstr("\nmax_attempts  10\n"));
  EXPECT_THAT(run_real({"salvage", jobs}).out, testing::ContainsRegex("fate +file +offset"));
}

TEST_F(UserOutput, VerifyOnATerminalOmitsARoutineNoteAndOffersARestore) {
  const std::string log = (scratch_ / "log").string();
  ASSERT_EQ(run_real({"init", "--format=arena", "--bare", log}).exit_code, 0);
  EXPECT_THAT(on_terminal(200, {"verify", log}).out, HasSubstr("no problems found\nchecked"));
  EXPECT_THAT(run_real({"verify", log}).out, HasSubstr("no-checksum-sidecar"));
  ASSERT_EQ(run_real({"seal", store_}).exit_code, 0);
  write_file(store_, read_file(store_).replace(300, 4, "oops"));
  EXPECT_THAT(on_terminal(80, {"verify", store_}).out, testing::Not(HasSubstr("varve restore")));
}

TEST_F(UserOutput, JobArgumentsComeFromStdin) {
  const std::string jobs = (scratch_ / "jobs").string();
  ASSERT_EQ(run_real({"init", "--format=tay", jobs}).exit_code, 0);
  EXPECT_EQ(run_real({"job", "add", jobs, "--worker=w", "--args=-"}, "{\"to\":\n7}\n").exit_code,
            0);
  EXPECT_EQ(run_real({"job", "add", jobs, "--worker=w", "--args=-"}, "").exit_code, 64);
  EXPECT_THAT(run_real({"job", "add", jobs, "--worker=w", "--args={\"a\":1,}"}).err,
              HasSubstr("line 1, column 8"));
  EXPECT_THAT(run_real({"job", "list", jobs}).out, HasSubstr("{\"to\":7}"));
}

TEST_F(UserOutput, OrdinaryMistakesNameTheirRemedy) {
  EXPECT_THAT(run_real({"cat", store_, "--did", "@alice.example"}).err,
              HasSubstr("resolveHandle?handle=alice.example\n"));
  EXPECT_THAT(run_real({"cat", store_, "--did", "did:Web:a.b"}).err, Not(HasSubstr("handle")));
  EXPECT_THAT(run_real({"append", store_}, R"({"kind":"delete","did":"did:plc:a","rkey":1})").err,
              HasSubstr("expected text"));
  for (const char* verb : {"backup", "salvage"}) {
    EXPECT_THAT(run_real({verb, store_, "-o", "http://host.invalid/copy"}).err,
                HasSubstr("not a URL"));
  }
  EXPECT_THAT(run_real({"job"}).err, HasSubstr("add, list, show"));
}

TEST_F(UserOutput, TheTableOfFindingsFitsANarrowTerminal) {
  write_file(store_, read_file(store_) + "torn");
  const std::string shown = on_terminal(60, {"verify", store_}).out;
  const auto lines = lines_of(shown);
  const auto header = std::ranges::find_if(
      lines, [](const std::string& line) { return line.contains("severity"); });
  ASSERT_NE(header, lines.end()) << shown;
  for (auto line = header; line != lines.end() && !line->empty(); ++line) {
    EXPECT_LE(terminal::display_width(*line), 60U) << *line;
  }
}

TEST_F(UserOutput, BinaryOutputToATerminalIsRefused) {
  const RunResult result = on_terminal(80, {"export", store_, "--to", "arrow"});
  EXPECT_EQ(result.exit_code, 64);
  EXPECT_EQ(result.out, "");
}

TEST_F(UserOutput, ADirectoryNameNeverBecomesAFile) {
  const std::string out = (scratch_ / "out/").string();
  for (const std::vector<std::string>& words :
       {std::vector<std::string>{"export", store_, "--to", "csv", "-o", out},
        {"map", store_, "--html", out},
        {"verify", store_, "--receipt", out},
        {"salvage", store_, "-o", out},
        {"init", "--format", "kladde", out}}) {
    EXPECT_EQ(run_real(words).exit_code, 64) << words.front();
    EXPECT_FALSE(fs::exists(scratch_ / "out")) << words.front();
  }
  EXPECT_EQ(run_real({"backup", store_, "-o", out}).exit_code, 0);
}

TEST_F(UserOutput, FormulasInCsvAreDefused) {
  for (std::vector<std::string> words :
       {std::vector<std::string>{"export", store_, "--to", "csv", "--columns", "rkey"},
        {"sql", store_, "--csv", "select rkey from log"}}) {
    const RunResult plain = run_real(words);
    EXPECT_THAT(plain.out, HasSubstr("\r\n'=1+1\r\n\"-a,"));
    EXPECT_THAT(lines_of(plain.err), testing::ElementsAre(HasSubstr("--verbatim")));
    words.emplace_back("--spreadsheet");
    const RunResult defused = run_real(words);
    EXPECT_THAT(defused.out, HasSubstr("\r\n'=1+1\r\n\"'-a,"));
    EXPECT_EQ(defused.err, "");
  }
  EXPECT_EQ(run_real({"sql", store_, "--csv", "--spreadsheet", "select -1 as n"}).out,
            "n\r\n-1\r\n");
  EXPECT_EQ(run_real({"sql", store_, "--csv", "--spreadsheet",
                      "select '  =1+1' as a, char(10) || '@x' as b, ' 1=1' as c, ' ' as d"})
                .out,
            "a,b,c,d\r\n'  =1+1,\"'\n@x\", 1=1, \r\n");
}

TEST_F(UserOutput, JsonEscapesUnicodeControlsOnlyForATerminal) {
  ASSERT_EQ(run_real({"append", store_},
                     R"({"kind":"create","did":"did:plc:a","collection":"a.b.c","rkey":"k",)"
                     R"("record":{"text":"a\u009b2J\u202eb\u00e9"}})")
                .exit_code,
            0);
  for (const std::vector<std::string>& words : {std::vector<std::string>{"cat", store_},
                                                {"state", store_},
                                                {"get", store_, "at://did:plc:a/a.b.c/k"},
                                                {"export", store_, "--to", "jsonl"},
                                                {"sql", store_, "--json", "select * from log"}}) {
    EXPECT_THAT(on_terminal(200, words).out, HasSubstr("a\\u009B2J\\u202Eb\u00e9"))
        << words.front();
    EXPECT_THAT(run_real(words).out, HasSubstr("a\xC2\x9B"
                                               "2J"))
        << words.front();
  }
}

TEST_F(UserOutput, ATimeInSecondsIsRefusedUnlessItsUnitIsGiven) {
  const RunResult bare = run_real({"cat", store_, "--until", "1790000000"});
  EXPECT_EQ(bare.exit_code, 64);
  EXPECT_THAT(bare.err, HasSubstr("for seconds, write 1790000000s"));
  const RunResult with_unit = run_real({"cat", store_, "--until", "1790000000s"});
  EXPECT_EQ(lines_of(with_unit.out).size(), 2U);
  EXPECT_EQ(with_unit.err, "");
}

TEST_F(UserOutput, AnAmbiguousZoneIsAcceptedOnlyIfItIsTheMachinesOwn) {
  const auto in_zone = [&](const std::string& zone) {
    return run_command({"env", "TZ=" + zone, VARVE_TEST_TOOL, "sql", "--json", store_,
                        "select varve_time('Thu Jan  1 12:00:00 CST 1970') / 3600000000 as hour"});
  };
  EXPECT_EQ(in_zone("CST-8").out, "{\"hour\":4}\n");
  EXPECT_EQ(in_zone("CST6CDT,M3.2.0,M11.1.0").out, "{\"hour\":18}\n");
  EXPECT_EQ(in_zone("UTC0").exit_code, 64);
}

TEST_F(UserOutput, APackedStoreIsNamedAsSuch) {
  ASSERT_EQ(run_command({"gzip", store_}).exit_code, 0);
  const RunResult result = run_real({"verify", store_ + ".gz"});
  EXPECT_EQ(result.exit_code, 66);
  EXPECT_THAT(result.err, HasSubstr("packed with gzip; unpack it with `gunzip`"));
}

TEST_F(UserOutput, HelpListsCommonOptionsFirstAndOmitsThoseThatCannotApply) {
  const std::string cat = run_real({"cat", "--help-all"}).out;
  EXPECT_LT(cat.find("--limit N"), cat.find("--int64 FORM"));
  EXPECT_THAT(cat, HasSubstr("--api-key-file"));
  EXPECT_THAT(run_real({"init", "--help-all"}).out, Not(HasSubstr("--api-key-file")));
  EXPECT_EQ(run_real({"init", "--format", "jss", "--threads", "1", store_ + "2"}).exit_code, 0);
}

}  // namespace
}  // namespace varve::test
