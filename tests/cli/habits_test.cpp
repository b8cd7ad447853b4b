// SPDX-License-Identifier: MIT OR Apache-2.0
// What all commands have in common, checked over the command table with a store of each format.
#include <arpa/inet.h>
#include <gmock/gmock.h>

#include "cli/command.hpp"
#include "io/posix_calls.hpp"
#include "model/options.hpp"
#include "terminal/style.hpp"
#include "terminal/table.hpp"
#include "tests/cli/fake_format.hpp"
#include "tests/cli/on_terminal.hpp"

namespace varve::test {
namespace {

using testing::AllOf;
using testing::HasSubstr;
using testing::Not;

class Habits : public testing::Test {
 protected:
  using Words = std::vector<std::string>;

  void SetUp() override {
    for (const Format* format : formats()) {
      ASSERT_EQ(run_real({"init", "--format", std::string(format->name()), store(format->name())})
                    .exit_code,
                0);
      ASSERT_EQ(run_real({"append", store(format->name())},
                         format->probe_record(0, std::string(120, 'x'))->line)
                    .exit_code,
                0);
    }
    // The port is this test's own, and refuses connections.
    sockaddr_in address{AF_INET, 0, {htonl(INADDR_LOOPBACK)}, {}};
    socklen_t size = sizeof address;
    ASSERT_EQ(::bind(socket_.get(), reinterpret_cast<sockaddr*>(&address), size), 0);
    ASSERT_EQ(::getsockname(socket_.get(), reinterpret_cast<sockaddr*>(&address), &size), 0);
    url_ = "http://127.0.0.1:" + std::to_string(ntohs(address.sin_port));
  }

  std::string store(std::string_view format) const { return scratch_ / format; }

  // A valid command line for the verb, with `more` at its end.
  Words line(const std::string& verb, std::string_view format, const Words& more) {
    const std::string fresh = scratch_ / ("new" + std::to_string(++outputs_));
    const auto has = [&](const char* word) { return std::ranges::count(more, word) != 0; };
    Words words = {verb, store(format)};
    if (verb == "job") {
      words = has("--drain") || has("--retention")
                  ? Words{verb, "serve", store("tay"), "--socket", fresh}
                  : Words{verb, "add", store("tay"), "--worker", "w"};
    } else if (verb == "init" || verb == "torture") {
      words = {verb, fresh, "--format", std::string(format)};
    } else if (verb == "record" || verb == "mirror") {
      words = {verb, url_, fresh};
    } else if (verb == "feed") {
      words = {verb, url_, "--table=posts", "--archive", fresh + "-archive"};
    } else if (verb == "restore") {
      words.back() = fresh + "-backup";
      run_real({"backup", store(format), "-o", words.back()});
    }
    const std::map<std::string, std::string> needs = {{"get", "1"},
                                                      {"diff", store(format)},
                                                      {"sql", "select * from log"},
                                                      {"export", "--to=jsonl"},
                                                      {"serve", "--listen=127.0.0.1:0"}};
    if (needs.contains(verb)) {
      words.push_back(needs.at(verb));
    } else if (cli::lists_word("backup restore convert feed", verb) && !has("--output")) {
      words.push_back("--output=" + fresh);
    }
    words.insert(words.end(), more.begin(), more.end());
    return words;
  }

  void check_option(const cli::Command& command, const cli::Option& option) {
    SCOPED_TRACE(option.name);
    const std::string format =
        option.from_formats ? option.help.substr(0, option.help.find(':')) : "jss";
    const auto with = [&](const char* value) {
      return run_real(line(command.name, format, {"--" + option.name, value}));
    };
    EXPECT_FALSE(cli::lists_word("SECONDS MINUTES HOURS MS BYTES", option.value_name));
    if (option.value_name == "DURATION") {
      EXPECT_THAT(with("soon").err, HasSubstr("'soon': expected a duration such as"));
    } else if (option.value_name.starts_with("SIZE") || option.name.ends_with("bytes")) {
      EXPECT_THAT(with("big").err, HasSubstr("'big': expected a size such as"));
    } else if (option.value_name.contains("TIME")) {
      EXPECT_THAT(with("soon").err, HasSubstr("'soon': not a time; use"));
    } else if (option.short_name == 'o' || cli::lists_word(cli::k_output_options, option.name)) {
      const RunResult result = with("-");
      EXPECT_EQ(result.exit_code, option.name == command.stdout_option ? 0 : 64) << result.err;
      EXPECT_EQ(result.out.empty(), result.exit_code != 0);
      EXPECT_EQ(fs::remove_all("-"), 0U);
    }
  }

  // Names, sizes and times. Reading an arena's sparse segment each time would take minutes.
  std::map<std::string, std::string> files() const {
    std::map<std::string, std::string> out;
    for (const fs::directory_entry& entry : fs::recursive_directory_iterator(scratch_.path())) {
      out[entry.path().string()] =
          std::to_string(entry.last_write_time().time_since_epoch().count()) + ' ' +
          std::to_string(entry.is_regular_file() ? entry.file_size() : 0);
    }
    return out;
  }

  void check_dry_run(const cli::Command& command, std::string_view format) {
    const Words words = line(command.name, format, {"--dry-run"});
    const auto before = files();
    const RunResult result = run_real(words);
    EXPECT_EQ(files(), before);
    if ((command.shared & cli::k_dry_run_option) == 0) {
      EXPECT_THAT(result.err,
                  AllOf(HasSubstr("there is no --dry-run"), Not(HasSubstr("changes no store"))));
    } else if (format == (command.name == "convert" ? "tay" : "jss")) {
      EXPECT_EQ(result.exit_code, 0) << result.err;
    }
  }

  void check_progress(const cli::Command& command) {
    // These answer at once, or wait for others.
    if (cli::lists_word("info get plan init help man completions follow serve job gaps",
                        command.name)) {
      return;
    }
    ASSERT_NE(command.shared & cli::k_progress_option, 0U);
    if (!cli::lists_word("verify feed record mirror torture",
                         command.name)) {  // report by time only
      EXPECT_THAT(run_real(line(command.name, command.name == "convert" ? "tay" : "jss",
                                {"--progress=json"}))
                      .err,
                  HasSubstr("\"percent\":100}"));
    }
  }

  // A suggested command or a path may be longer, since it is there to be copied.
  static void check_width(const Words& words) {
    for (const unsigned short columns : std::array<unsigned short, 2>{50, 80}) {
      for (const std::string& text : lines_of(on_terminal(columns, words).out)) {
        if (!text.starts_with("  varve ") && cli::split_words(text).size() > 1) {
          EXPECT_LE(terminal::display_width(text), columns) << text;
        }
      }
    }
  }

  ScratchDirectory scratch_;
  io::Descriptor socket_{::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)};
  std::string url_;
  int outputs_ = 0;
};

TEST_F(Habits, EveryCommandHasThem) {
  for (const cli::Command* command : cli::commands()) {
    SCOPED_TRACE(command->name);
    EXPECT_GE(command->examples.size(), 2U);
    EXPECT_EQ(command->page.empty(), cli::lists_word("help man completions", command->name));
    for (const cli::Option& option : cli::listed_options_of(*command, formats())) {
      check_option(*command, option);
    }
    check_width({command->name, "--help"});
    for (const Format* format : formats()) {
      SCOPED_TRACE(format->name());
      if (command->group == cli::Group::write) {
        check_dry_run(*command, format->name());
        check_width(line(command->name, format->name(), {"--dry-run"}));
      } else if (command->group == cli::Group::look || command->name == "sql") {
        check_width(line(command->name, format->name(), {}));
      }
    }
    check_progress(*command);
  }
  check_width({"--help"});
  check_width({"--help-all"});
  check_width({"job", "list", store("tay")});
  check_width({"job", "list", store("tay"), "--long"});
}

TEST_F(Habits, ARefusalNamesTheKeyAndTheAcceptedOnes) {
  ASSERT_EQ(run_real({"convert", store("tay"), "-o", store("tay2")}).exit_code, 0);
  const auto mutation = [](const std::string& body) {
    return R"({"payload":{"mutations":[{)" + body + "}]}}";
  };
  const std::vector<std::array<std::string, 4>> table = {
      {"arena", R"({"paylod":1})", "paylod", "payload"},
      {"arena", R"({"payload":{"mutation":1}})", "mutation", "mutations"},
      {"arena", mutation(R"("Atm":{})"), "Atm", "Atom"},
      {"arena", mutation(R"("Relation":{"sourceId":"a","relationType":"r"})"), "targetId",
       "validTo"},
      {"arena", mutation(R"("Atom":{"id":"a","vector":{"dim":4096}})"), "indices", "dim"},
      {"arena",
       mutation(R"("Document":{"id":"a","version":"1","metadata":1,"chunks":[{"id":"c"}]})"),
       "start_byte", "terms"},
      {"kladde", R"({"op":"resize","id":1,"len":1})", "len", "size"},
      {"kladde", R"({"op":"write","id":1,"hex":"00"})", "offset", "bytes"},
      {"tay", R"({"typ":1})", "typ", "type"},
      {"tay", R"({"type":"add"})", "add", "inserted"},
      {"tay", R"({"type":"started","event":{"when":1}})", "when", "attempt"},
      {"tay2", R"({"type":"schedule_cancelled","event":{"at":1}})", "expected_revision",
       "schedule_id"},
      {"tay2", R"({"type":"schedule_registered","event":{"definition":{"tz":1}}})", "tz",
       "timezone"},
      {"jss", R"({"recrd":1})", "recrd", "record"},
      {"jss", R"({"kind":"make"})", "kind", "create"},
      {"jss", R"({"time_us":1,"kind":"commit","host":1})", "host", "cursor"}};
  for (const auto& [format, input, named, accepted] : table) {
    const RunResult result = run_real({"append", store(format)}, input);
    EXPECT_EQ(result.exit_code, 64) << input;
    EXPECT_THAT(result.err, testing::ContainsRegex('"' + named + "\".*; accepted .* " + accepted));
  }
}

TEST_F(Habits, ABareNumberKeepsTheUnitOfItsOption) {
  EXPECT_EQ(model::parse_duration_ms("d", "2", std::chrono::hours(1)), 7'200'000U);
  EXPECT_EQ(model::parse_duration_ms("d", "1m30s", std::chrono::hours(1)), 90'000U);
  EXPECT_EQ(model::parse_duration_ms("d", "9999999999999999999", std::chrono::hours(1)),
            UINT64_MAX);
  run_real(line("job", "tay", {"--timeout-ms=77", "--deadline-ms=1M"}));
  run_real(line("job", "tay", {"--timeout-ms=2m", "--deadline-ms=1h"}));
  EXPECT_THAT(run_real({"state", store("tay")}).out,
              AllOf(HasSubstr("\"timeout_ms\":77,"), HasSubstr("\"timeout_ms\":120000,")));
  EXPECT_THAT(run_real(line("convert", "tay", {"--retention=1w"})).out, HasSubstr("168h"));
}

TEST_F(Habits, QuietVerifyPrintsOnlyProblems) {
  const Words words = {"verify", "--quiet", store("jss"), store("kladde")};
  EXPECT_EQ(run_real(words).out, "");
  const fs::path segment = scratch_ / "jss/seg_0000000000.jss";
  write_file(segment, read_file(segment) + "torn");
  EXPECT_THAT(run_real(words).out, AllOf(testing::StartsWith("torn"), Not(HasSubstr("kladde"))));
}

TEST_F(Habits, EdgesAreInTheOrderOfTheirWriting) {
  for (const std::string source : {"b", "a"}) {
    run_real({"append", store("arena")},
             R"({"payload":{"mutations":[{"Relation":{"sourceId":")" + source +
                 R"(","relationType":"r","targetId":"t","validFrom":0,"validTo":0}}]}})");
  }
  EXPECT_THAT(run_real({"state", store("arena")}).out, testing::ContainsRegex("\"b\".*\"a\""));
}

TEST_F(Habits, AnExportedTableAnswersToItsName) {
  ASSERT_EQ(run_real({"export", store("jss"), "--table=posts", "-o", store("p.db")}).exit_code, 0);
  EXPECT_THAT(read_file(store("p.db")), HasSubstr(R"(VIEW "posts" as select * from "state")"));
}

TEST_F(Habits, AStreamTimeMayEndInPointZero) {
  const std::string start = R"({"did":"did:plc:a","kind":"identity","identity":{},"time_us":)";
  EXPECT_EQ(run_real({"append", store("jss")}, start + "1783166400000001.5}").exit_code, 64);
  EXPECT_EQ(run_real({"append", store("jss")}, start + "1783166400000001.0 }").exit_code, 0);
  EXPECT_THAT(run_real({"cat", store("jss")}).out, HasSubstr(":1783166400000001,"));
}

TEST_F(Habits, ASyntaxErrorInALexiconHasAPlace) {
  for (const auto& [text, place] :
       std::map<std::string, std::string>{{"{\"a\": [1, {}],\n}", "line 2, column 1"},
                                          {R"({"a":"b" "c":1})", "line 1, column 10"},
                                          {"[tru]", "line 1, column 2"},
                                          {"[[]", "line 1, column 4"},
                                          {"[]]", "line 1, column 3"}}) {
    write_file(store("lexicon.json"), text);
    EXPECT_THAT(
        run_real(line("export", "jss", {"--table=x", "--lexicon", store("lexicon.json")})).err,
        HasSubstr(place + ':'));
  }
}

TEST_F(Habits, APassphraseMayBeSavedOnWindows) {
  VARVE_REQUIRE_SHARED();
  const std::string sample = shared_path("samples/arena/warm065-encrypted-checkpoint");
  write_file(store("secret"), "\xEF\xBB\xBFsample-passphrase\r\n");
  for (const char* verb : {"info", "map", "state"}) {
    EXPECT_EQ(run_real({verb, sample, "--passphrase-file", store("secret")}).exit_code, 0) << verb;
  }
  write_file(store("secret"), "another\r\n");
  EXPECT_EQ(run_real({"verify", sample, "--passphrase-file", store("secret")}).exit_code, 3);
}

TEST(NarrowTable, ColumnsContinueOnTheNextLineAndLoseNothing) {
  terminal::Table table(std::vector(3, terminal::Table::Align::left));
  table.add({"first", "0123456789ab", "end"});
  table.add({"a", "", "b"});
  EXPECT_EQ(table.text(12), "first\n    01234567\n    89ab\n    end\na\n    b\n");
}

}  // namespace
}  // namespace varve::test
