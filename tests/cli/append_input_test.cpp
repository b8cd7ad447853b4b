// SPDX-License-Identifier: MIT OR Apache-2.0
// `append` over every format: forms of input, refused lines, slow feeds and low resource limits.
#include <gmock/gmock.h>

#include "base/compression.hpp"
#include "tests/cli/fake_format.hpp"

namespace varve::test {
namespace {

using testing::HasSubstr;

std::string as_utf16(std::u16string_view text, bool big_endian) {
  std::string out;
  for (const char16_t unit : text) {
    out += static_cast<char>(big_endian ? unit >> 8 : unit & 0xFF);
    out += static_cast<char>(big_endian ? unit & 0xFF : unit >> 8);
  }
  return out;
}

std::string as_zstd(const std::string& text) {
  base::Bytes frame;
  base::ZstdEncoder().encode(base::as_bytes(text), frame);
  return std::string(base::as_text(frame));
}

std::string piped_through(const std::vector<std::string>& command, const std::string& text) {
  RunOptions options;
  options.input = text;
  return run_command(command, options).out;
}

class AppendInput : public testing::TestWithParam<const char*> {
 protected:
  std::string line(std::uint64_t number) const {
    std::string text = find_format(GetParam())->probe_record(number, "a [{ text")->line;
    return std::string_view(GetParam()) == "jss" ? text.insert(1, "\"witnessed_at\":1,") : text;
  }
  std::string new_store() {
    std::string path = (scratch_ / ("store" + std::to_string(stores_++))).string();
    std::vector<std::string> words = {"init", "--format", GetParam(), path};
    if (std::string_view(GetParam()) == "arena") {
      words.insert(words.end(), {"--dimensions", "4096"});
    }
    EXPECT_EQ(run_real(words).exit_code, 0);
    return path;
  }
  std::string content(const std::string& store) const {
    return run_real({std::string_view(GetParam()) == "kladde" ? "state" : "cat", store}).out;
  }
  // Runs a shell script with the program as $0 and `store` as $1.
  static RunResult shell(const std::string& script, const std::string& store,
                         const std::string& input) {
    RunOptions options;
    options.input = input;
    return run_command({"/bin/bash", "-c", script, VARVE_TEST_TOOL, store}, options);
  }

  ScratchDirectory scratch_;
  int stores_ = 0;
};

TEST_P(AppendInput, EveryOrdinaryFormGivesTheSameStore) {
  const std::string first = line(0);
  const std::string second = line(1);
  const std::string clean = first + '\n' + second + '\n';
  const std::u16string wide(clean.begin(), clean.end());
  const auto pretty = [](const std::string& text) {
    return "{\r\n  " + text.substr(1, text.size() - 2) + "\r\n}";
  };
  const std::string mark = "\xef\xbb\xbf";
  const std::pair<const char*, std::string> forms[] = {
      {"no final line feed", first + '\n' + second},
      {"CR LF and blank lines", first + "\r\n\r\n  " + second + "\r\n"},
      {"byte order marks", mark + first + '\n' + mark + second},
      {"UTF-16LE", "\xff\xfe" + as_utf16(wide, false)},
      {"UTF-16BE", "\xfe\xff" + as_utf16(wide, true)},
      {"UTF-16 without a mark", as_utf16(wide, false)},
      {"pretty-printed", pretty(first) + '\n' + pretty(second)},
      {"a line, then pretty-printed", first + '\n' + pretty(second)},
      {"array", '[' + first + ',' + second + ']'},
      {"pretty-printed array", "[\n" + pretty(first) + ",\n" + pretty(second) + "\n]\n"},
      {"gzip members", piped_through({"gzip"}, first + '\n') + piped_through({"gzip"}, second)},
      {"zstd frames", as_zstd(first + '\n') + as_zstd(second)},
      {"zstd of UTF-16", as_zstd("\xff\xfe" + as_utf16(wide, false))},
  };
  const std::string reference = new_store();
  ASSERT_EQ(run_real({"append", reference}, clean).exit_code, 0);
  const std::string wanted = content(reference);
  ASSERT_EQ(lines_of(wanted).size(), 2U);
  for (const auto& [name, input] : forms) {
    const std::string store = new_store();
    const RunResult result = run_real({"append", store}, input);
    EXPECT_EQ(result.exit_code, 0) << name << ": " << result.err;
    EXPECT_EQ(content(store), wanted) << name;
  }
  const std::string store = new_store();
  write_file(scratch_ / "first", first);
  EXPECT_EQ(run_real({"append", store, scratch_ / "first", scratch_ / "missing"}).exit_code, 66);
  EXPECT_EQ(run_real({"append", store, scratch_ / "first", "-"}, second).exit_code, 0);
  EXPECT_EQ(content(store), wanted);
}

TEST_P(AppendInput, ARefusalNamesTheCauseAndTheFirstLineNotKept) {
  const std::string good = line(0) + '\n';
  const std::string packed = piped_through({"gzip"}, good);
  const struct {
    std::string input;
    const char* cause;
    const char* first_not_kept;
    std::size_t kept;
  } cases[] = {
      {good + "\n{\"a\":\n" + line(1), "line 3: ", "line 3 is", 1},
      {"{\"a\":1,\n" + good, "line 1: ", "line 1 is", 0},
      {'[' + line(0) + ",7]", "array element 2: ", "line 1, array element 2 is", 1},
      {"[\n" + good, "closing ']'", "line 3, array element 2 is", 1},
      {packed.substr(0, packed.size() - 4), "gzip data is truncated", "line 2 is", 1},
      {packed.substr(0, packed.size() - 8) + "corrupt!", "gzip data is corrupt", "line 1 is", 0},
      {"\xfd\x37zXZ", "`unxz`", "line 1 is", 0},
      {"\xff\xfe" + as_utf16(u"{\xdc00 }", false), "unpaired surrogate", "line 1 is", 0},
  };
  for (const auto& one : cases) {
    const std::string store = new_store();
    const RunResult result = run_real({"append", "--json", store}, one.input);
    EXPECT_EQ(result.exit_code, 64) << one.cause;
    EXPECT_THAT(result.err, HasSubstr(one.cause));
    EXPECT_THAT(result.err, HasSubstr(std::string(one.first_not_kept) + " the first that was not"));
    EXPECT_EQ(lines_of(result.out).size(), 1U) << result.out;
    EXPECT_THAT(result.out, HasSubstr("\"appended\":" + std::to_string(one.kept)));
    EXPECT_EQ(lines_of(content(store)).size(), one.kept) << one.cause;
  }
}

TEST_P(AppendInput, AnEndlessLineIsRefusedAndEarlierOnesAreKept) {
  std::vector<std::pair<std::string, std::string>> limits = {
      {"\"$0\" append --max-memory 1M \"$1\"", "line 2: longer than the limit of 1,048,576 bytes"}};
  if (!address_sanitized() && !thread_sanitized()) {
    limits.emplace_back("(ulimit -v 200000; \"$0\" append --threads 1 \"$1\")",
                        "line 2: longer than the limit of 25,600,000 bytes; `ulimit -v` raises it");
  }
  for (const auto& [command, message] : limits) {
    const std::string store = new_store();
    const RunResult result = shell("cat - /dev/zero | " + command, store, line(0) + '\n');
    EXPECT_EQ(result.exit_code, 3) << result.err;
    EXPECT_THAT(result.err, HasSubstr(message));
    EXPECT_EQ(lines_of(content(store)).size(), 1U);
  }
}

// The feed never pauses for a second and ends only once the record was acknowledged.
TEST_P(AppendInput, ATrickleIsAcknowledgedWhileItLasts) {
  const RunResult result = shell(
      "{ cat; for i in {1..600}; do [ -s \"$1.ack\" ] && exit; echo; sleep 0.1; done; echo late; } "
      "|"
      " \"$0\" append --ack \"$1\" > \"$1.ack\"",
      new_store(), line(0) + '\n');
  EXPECT_EQ(result.exit_code, 0) << result.err;
}

TEST_P(AppendInput, EveryWritingCommandWorksWith32Descriptors) {
  const std::string store = new_store();
  const Format& format = *find_format(GetParam());
  for (std::uint64_t number = 0; number < 40; ++number) {
    ASSERT_EQ(run_real({"append", store}, line(number)).exit_code, 0);
    (void)format.seal(io::posix_file_system(), store, {});  // not every format has segments
  }
  std::string script =
      "set -e; ulimit -n 32; \"$0\" append \"$1\"; \"$0\" recover \"$1\"; "
      "\"$0\" backup \"$1\" -o \"$1.copy\"; \"$0\" salvage \"$1\" -o \"$1.saved\"; "
      "\"$0\" export \"$1\" --to csv -o \"$1.csv\"; ";
  const std::string_view name = format.name();
  script += name == "tay" || name == "jss" ? "\"$0\" seal \"$1\"; " : "";
  script += name != "tay" ? "\"$0\" compact \"$1\"" : "";
  const RunResult result = shell(script, store, line(40));
  EXPECT_EQ(result.exit_code, 0) << result.err;
}

TEST_P(AppendInput, AWholeDataFrameIsRefusedWithTheCallThatWritesRecords) {
  const std::string store = new_store();
  for (const char* frame :
       {R"({"a":{"0":1,"1":2},"b":{"0":"x","1":"y"}})", R"({"0":{"a":1},"1":{"a":2}})",
        R"({"columns":["a"],"index":[0],"data":[[1]]})",
        R"({"schema":{"fields":[]},"data":[{"a":1}]})"}) {
    const RunResult result = run_real({"append", store}, frame);
    EXPECT_EQ(result.exit_code, 64) << frame;
    EXPECT_THAT(result.err, HasSubstr(R"(to_json(orient="records", lines=True))")) << frame;
  }
  for (const char* other : {R"({"a":{"0":1}})", R"({"a":{"0":1},"b":2})", R"({"data":[1]})", "{"}) {
    EXPECT_THAT(run_real({"append", store}, other).err, testing::Not(HasSubstr("pandas"))) << other;
  }
}

INSTANTIATE_TEST_SUITE_P(EveryFormat, AppendInput,
                         testing::Values("arena", "kladde", "tay", "jss"));

TEST(AppendTransaction, ARefusedLineNamesTheStartOfTheTransactionItDrops) {
  const ScratchDirectory scratch;
  const std::string store = (scratch / "s").string();
  ASSERT_EQ(run_real({"init", "--format", "kladde", store}).exit_code, 0);
  const RunResult result = run_real({"append", store},
                                    "{\"txn\":0,\"op\":\"resize\",\"id\":1,\"size\":1}\n"
                                    "{\"txn\":1,\"op\":\"resize\",\"id\":2,\"size\":1}\n"
                                    "{\"txn\":1,\"op\":\"resize\",\"id\":3,\"size\":1}\n"
                                    "{\"txn\":1,\n");
  EXPECT_THAT(result.err, HasSubstr("standard input: line 4: "));
  EXPECT_THAT(result.err, HasSubstr("line 2 is the first that was not kept"));
  EXPECT_EQ(lines_of(run_real({"state", store}).out).size(), 1U);
}

}  // namespace
}  // namespace varve::test
