// SPDX-License-Identifier: MIT OR Apache-2.0
// Commands behave alike on the stores of all formats.
#include <gmock/gmock.h>

#include "base/text_coding.hpp"
#include "tests/cli/fake_format.hpp"

namespace varve::test {
namespace {

class FormatsAlike : public testing::TestWithParam<const char*> {
 protected:
  // A new store, filled with `lines`.
  std::string store_with(const std::string& name, const std::string& lines) {
    std::string store = (scratch_ / (name + "." + GetParam())).string();
    EXPECT_EQ(run_real({"init", "--format", GetParam(), store}).exit_code, 0);
    const RunResult appended = run_real({"append", store}, lines);
    EXPECT_EQ(appended.exit_code, 0) << appended.err;
    return store;
  }

  // Three records whose payloads contain `text`.
  static std::string probe_lines(const std::string& text = "probe") {
    std::string lines;
    for (std::uint64_t i = 0; i < 3; ++i) {
      const auto record = find_format(GetParam())->probe_record(i, std::to_string(i) + "-" + text);
      lines += record.value_or(ProbeRecord{}).line + '\n';
    }
    return lines;
  }

  // The lines that reproduce a store. Those of a closed kladde file are in its flushed state.
  static std::string cat(const std::string& store, const char* option, const char* value) {
    std::vector<std::string> arguments{"cat", option, value, store};
    if (GetParam() == std::string("kladde")) {
      arguments.emplace_back("--full");
    }
    return run_real(arguments).out;
  }

  // Expects `cat OPTION VALUE | append` to copy a store made of `lines` exactly.
  void expect_round_trip(const std::string& lines, const char* option, const char* value) {
    const std::string source = store_with(std::string("source-") + value, lines);
    const std::string copy = store_with(std::string("copy-") + value, cat(source, option, value));
    EXPECT_GE(lines_of(run_real({"state", copy}).out).size(), 3U);
    const RunResult compared = run_real({"diff", source, copy});
    EXPECT_EQ(compared.exit_code, 0) << compared.out;
  }

  ScratchDirectory scratch_;
};

INSTANTIATE_TEST_SUITE_P(All, FormatsAlike, testing::Values("arena", "kladde", "tay", "jss"),
                         [](const auto& chosen) { return std::string(chosen.param); });

TEST_P(FormatsAlike, StatsCountsEveryValueUnderItsBitWidth) {
  const auto view = open_store(store_with("a", probe_lines()));
  ASSERT_TRUE(view);
  FindingList findings;
  const auto report = (*view)->stats(findings);
  ASSERT_TRUE(report);
  std::uint64_t values = 0;
  for (const Distribution& distribution : report->distributions) {
    if (distribution.categories.empty()) {
      std::uint64_t counted = 0;
      for (const std::uint64_t count : distribution.by_bit_width) {
        counted += count;
      }
      EXPECT_EQ(counted, distribution.count) << distribution.name;
      values += counted;
    }
  }
  EXPECT_GE(values, 3U);
}

TEST_P(FormatsAlike, AppendAcceptsEveryLosslessPayloadForm) {
  for (const char* form : {"json", "base64", "hex"}) {
    expect_round_trip(probe_lines(), "--payload", form);
  }
}

TEST_P(FormatsAlike, AppendAcceptsIntegersAsStrings) {
  expect_round_trip(probe_lines(), "--int64", "string");
}

TEST_P(FormatsAlike, AppendRefusesALineWhosePayloadWasLeftOut) {
  const std::string source = store_with("source", probe_lines());
  for (const char* form : {"none", "sha256"}) {
    const std::string target = store_with(form, "");
    const RunResult appended = run_real({"append", target}, cat(source, "--payload", form));
    EXPECT_EQ(appended.exit_code, 64) << form << ' ' << appended.err;
    EXPECT_EQ(run_real({"state", target}).out, "") << form;
  }
}

TEST_P(FormatsAlike, DiffSeesALostKeyInLogAndState) {
  const std::string format = GetParam();
  const auto line_with = [&](const std::string& key) {
    const auto bytes = [](const std::string& text) {
      return R"({"$bytes":")" + base::to_base64(base::as_bytes(text)) + "\"}";
    };
    if (format == "kladde") {
      return R"({"op":"write","id":1,"offset":0,"bytes":)" + bytes("{" + key + R"("a":1})") + "}\n";
    }
    if (format == "arena") {
      return R"({"payload":)" +
             bytes(std::string("HMS-TXN-2\0", 10) + R"([{"Atom":{)" + key +
                   R"("id":"a","vector":{"dim":4096,"indices":[1]}}}])") +
             "}\n";
    }
    std::string line = lines_of(probe_lines()).at(0);
    return line.insert(line.find(R"("text":)"), key) + '\n';
  };
  const std::string with = store_with("with", line_with(R"("stemmed":true,)"));
  const std::string without = store_with("without", line_with(""));
  for (const char* form : {"json", "none"}) {
    EXPECT_EQ(run_real({"diff", "--payload", form, with, with}).exit_code, 0) << form;
    const std::string counts = run_real({"diff", "--payload", form, with, without}).out;
    EXPECT_THAT(counts, testing::HasSubstr("state: 0 rows the same, 1 only in A, 1 only in B"));
    if (format != "kladde") {
      EXPECT_THAT(counts, testing::HasSubstr("log: 0 rows the same, 1 only in A, 1 only in B"));
    }
  }
}

// Without its payload, a row that is not a record has no `cid` that would show the loss.
TEST(JssAppend, RefusesAMarkerRowWhosePayloadWasLeftOut) {
  const ScratchDirectory scratch;
  const std::string store = (scratch / "a.jss").string();
  ASSERT_EQ(run_real({"init", "--format", "jss", store}).exit_code, 0);
  const std::string row = R"({"kind":"identity","did":"did:plc:aaaaaaaaaaaaaaaaaaaaaaaa")";
  for (const char* rest : {R"(,"cid":null})", R"(,"at":{}})", R"(,"cid":"b","record":null})"}) {
    const RunResult appended = run_real({"append", store}, row + rest + '\n');
    EXPECT_EQ(appended.exit_code, 64) << rest;
    EXPECT_THAT(appended.err, testing::HasSubstr("left out")) << rest;
  }
  EXPECT_EQ(run_real({"append", store}, row + R"(,"cid":null,"record":null})" + '\n').exit_code, 0);
}

// The arguments of a tay job have no schema that says which strings are integers.
class TayIntegersAsStrings : public FormatsAlike {
 protected:
  static std::string replaced(std::string text, const std::string& from, const std::string& to) {
    return text.replace(text.find(from), from.size(), to);
  }
  static std::string mixed_lines() {
    return replaced(replaced(probe_lines(), R"("0-probe")", R"([18446744073709551615,"7",-7,0.5])"),
                    R"("1-probe")", R"({"at":"12"})");
  }
};

INSTANTIATE_TEST_SUITE_P(Tay, TayIntegersAsStrings, testing::Values("tay"));

TEST_P(TayIntegersAsStrings, ArgumentsKeepTheirTypes) {
  expect_round_trip(mixed_lines(), "--int64", "string");
}

TEST_P(TayIntegersAsStrings, EditedOrAmbiguousLinesAreRefused) {
  const std::string line =
      lines_of(run_real({"cat", "--int64", "string", store_with("a", mixed_lines())}).out).at(0);
  const std::string target = store_with("b", "");
  const RunResult edited = run_real({"append", target}, replaced(line, "\"7\"", "\"8\"") + '\n');
  EXPECT_EQ(edited.exit_code, 64);
  EXPECT_THAT(edited.err, testing::HasSubstr("disagree"));
  const RunResult ambiguous =
      run_real({"append", target}, line.substr(0, line.find(",\"payload\"")) + "}\n");
  EXPECT_EQ(ambiguous.exit_code, 64);
  EXPECT_THAT(ambiguous.err, testing::HasSubstr("text or an integer"));
  EXPECT_EQ(run_real({"cat", target}).out, "");
}

TEST_P(FormatsAlike, ExplainRefusesAnOffsetPastTheEndOfEveryFile) {
  const std::string store = store_with("a", probe_lines());
  const RunResult inside = run_real({"explain", store, "@1"});
  EXPECT_EQ(inside.exit_code, 0) << inside.err;
  EXPECT_NE(inside.out, "");
  const RunResult past = run_real({"explain", store, "@99999999999"});
  EXPECT_EQ(past.exit_code, 64);
  EXPECT_THAT(past.err, testing::HasSubstr("end of the file"));
}

}  // namespace
}  // namespace varve::test
