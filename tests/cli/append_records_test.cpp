// SPDX-License-Identifier: MIT OR Apache-2.0
// What `append` takes within a record, and how refusals name their cause and remedy.
#include <gmock/gmock.h>
#include <simdjson.h>

#include "base/integral_number.hpp"
#include "tests/cli/fake_format.hpp"

namespace varve::test {
namespace {

using testing::HasSubstr;
using testing::Not;

class RecordInput : public testing::Test {
 protected:
  std::string new_store(const std::string& format) {
    std::string path = (scratch_ / std::to_string(stores_++)).string();
    std::vector<std::string> words = {"init", "--format", format, path};
    if (format == "arena") {
      words.insert(words.end(), {"--dimensions", "4096"});
    }
    EXPECT_EQ(run_real(words).exit_code, 0);
    return path;
  }
  std::string filled_store(const std::string& format) {
    std::string path = new_store(format);
    std::string lines;
    for (std::uint64_t number = 0; number < 3; ++number) {
      lines += find_format(format)->probe_record(number, "12")->line + '\n';
    }
    EXPECT_EQ(run_real({"append", path}, lines).exit_code, 0);
    return path;
  }
  // An `inserted` event with `from` replaced by `to`.
  static std::string job(const std::string& from, const std::string& to) {
    std::string line =
        R"({"type":"inserted","event":{"at":1000,"definition":{"args":{"x":7.0},)"
        R"("definition_version":1,"max_attempts":3,"queue_key":"q","retry_policy":{"base_ms":1000,)"
        R"("cap_ms":60000,"jitter_divisor":4,"version":1},"scheduled_at":null,"timeout_ms":1000,)"
        R"("worker_key":"w"},"eligible_at":1000,"expected_revision":0,)"
        R"("job_id":"00000000000000000000000000000001"}})";
    return line.replace(line.find(from), from.size(), to);
  }
  static std::string row(const std::string& members) {
    return R"({"kind":"create","did":"did:plc:a","collection":"a.b.c","rkey":"k","rev":"r",)" +
           members + "}\n";
  }

  ScratchDirectory scratch_;
  int stores_ = 0;
};

TEST_F(RecordInput, EveryFormOfCatWithAPayloadRoundTrips) {
  for (const std::string format : {"arena", "kladde", "tay", "jss"}) {
    const std::string source = filled_store(format);
    const std::string face = format == "kladde" ? "state" : "cat";
    for (const char* payload : {"json", "base64", "hex"}) {
      for (const char* int64 : {"number", "string"}) {
        SCOPED_TRACE(format + ' ' + payload + ' ' + int64);
        std::vector<std::string> cat = {"cat", "--payload", payload, "--int64", int64, source};
        if (format == "kladde") {
          cat.emplace_back("--full");
        }
        const std::string copy = new_store(format);
        EXPECT_EQ(run_real({"append", copy}, run_real(cat).out).exit_code, 0);
        EXPECT_EQ(run_real({face, copy}).out, run_real({face, source}).out);
      }
    }
  }
}

TEST_F(RecordInput, IntegralNumbersAreExact) {
  for (const auto& [number, digits] : {std::pair{"7.0", "7"},
                                       {"-1.50e2", "-150"},
                                       {"1200E-2", "12"},
                                       {"0.05e+2", "5"},
                                       {"-0.0", "0"},
                                       {"9007199254740993.0", "9007199254740993"}}) {
    EXPECT_EQ(base::integral_digits(number), digits);
  }
  for (const char* number : {"", "7.5", "1e-1", "1e20", "7.", ".0", "07.0", "1e", "1.0.0"}) {
    EXPECT_FALSE(base::integral_digits(number)) << number;
  }
}

TEST_F(RecordInput, TimesMayBeRfc3339AndIntegersMayHaveAPoint) {
  const std::string events = new_store("jss");
  EXPECT_EQ(
      run_real({"append", events},
               row(R"("seq":2.0,"witnessed_at":"1970-01-01T01:00:01+01:00","record":{"n":7.0})"))
          .exit_code,
      0);
  const std::string printed = run_real({"cat", events}).out;
  EXPECT_THAT(printed, HasSubstr(R"("seq":2,"witnessed_at":1000000,)"));
  EXPECT_THAT(printed, HasSubstr(R"("record":{"n":7})"));
  EXPECT_THAT(run_real({"append", events}, row(R"("witnessed_at":"2026-07-04 12:00")")).err,
              HasSubstr("\"witnessed_at\": expected microseconds since 1970 or a time"));
  for (const char* at : {"\"1970-01-01T00:00:01Z\"", "1000.0"}) {
    const std::string jobs = new_store("tay");
    EXPECT_EQ(run_real({"append", jobs}, job("1000", at)).exit_code, 0) << at;
    EXPECT_THAT(run_real({"cat", jobs}).out,
                HasSubstr(R"("at":1000,"definition":{"args":{"x":7.0})"));
  }
  EXPECT_EQ(
      run_real({"append", new_store("kladde")}, R"({"op":"resize","id":1.0,"size":5e1})").exit_code,
      0);
}

TEST_F(RecordInput, RecordsThatBreakTheDataModelAreRefusedOrWarnedOf) {
  VARVE_REQUIRE_SHARED();
  for (const std::string kind : {"valid", "invalid"}) {
    simdjson::dom::parser parser;
    const std::string text =
        read_file(shared_path("samples/jss/data-model/data-model-" + kind + ".json"));
    const simdjson::dom::array samples = parser.parse(text).get_array().value();
    ASSERT_GT(samples.size(), 4U);
    for (const simdjson::dom::element sample : samples) {
      const std::string record = simdjson::minify(sample["json"].value());
      const RunResult result = run_real({"append", new_store("jss")}, row("\"record\":" + record));
      const bool refused = record.contains("123.456") || record.contains("\".\"");
      EXPECT_EQ(result.exit_code, refused ? 64 : 0) << record;
      EXPECT_EQ(result.err.contains("warning: standard input: line 1: "),
                kind == "invalid" && !refused)
          << record;
    }
  }
}

TEST_F(RecordInput, ARefusedTayEventNamesItsField) {
  const std::string store = new_store("tay");
  const std::array<const char*, 3> faults[] = {
      {R"("max_attempts":3,)", "", R"("event.definition.max_attempts" is missing)"},
      {R"("max_attempts":3)", R"("max_attempts":0)", "must be an integer from 1 to 65535"},
      {"queue_key", "queue", R"("queue" is not a field of "event.definition")"},
      {"60000", "5", R"("event.definition.retry_policy.cap_ms" must be 60000)"},
      {"null", "\"soon\"", R"(scheduled_at" must be null or milliseconds since 1970)"},
      {R"("eligible_at":1000)", R"("eligible_at":5)", R"("eligible_at" must equal)"},
      {"0001\"", "0000\"", R"("event.job_id" must be 32 hex digits, not all zero)"},
  };
  for (const auto& [from, to, message] : faults) {
    EXPECT_THAT(run_real({"append", store}, job(from, to)).err, HasSubstr(message));
  }
}

TEST_F(RecordInput, ABudgetNamesTheOptionThatRaisesIt) {
  const std::string store = new_store("tay");
  for (const std::string option : {"--retained-nodes", "--retained-bytes", "--event-nodes",
                                   "--event-depth", "--event-bytes"}) {
    const RunResult result = run_real({"append", option, "2", store}, job("", ""));
    EXPECT_EQ(result.exit_code, 3) << option;
    EXPECT_THAT(result.err, HasSubstr(option));
  }
}

TEST_F(RecordInput, PlanAndReceiptsTakeCompressedFilesWithAByteOrderMark) {
  const std::string store = filled_store("jss");
  ASSERT_EQ(run_real({"seal", store}).exit_code, 0);
  const std::string request = (scratch_ / "request").string();
  const std::string receipt = (scratch_ / "receipt").string();
  ASSERT_EQ(run_real({"verify", store, "--receipt", receipt}).exit_code, 0);
  write_file(receipt, "\xef\xbb\xbf" + read_file(receipt));
  write_file(request, "\xef\xbb\xbf[{\n}]");
  ASSERT_EQ(run_command({"gzip", request, receipt}).exit_code, 0);
  EXPECT_EQ(run_real({"verify", store, "--since-receipt", receipt + ".gz"}).exit_code, 0);
  EXPECT_EQ(run_real({"plan", store, request + ".gz"}).out, run_real({"plan", store}).out);
  EXPECT_THAT(run_real({"plan", store, "--stdin"}, "{}\n{}\n").err,
              HasSubstr("line 2: the request must be a single JSON object"));
}

TEST_F(RecordInput, VerifyNamesWhatAnEditorAddedToAnArena) {
  const std::string store = filled_store("arena");
  ASSERT_EQ(run_real({"compact", store}).exit_code, 0);
  for (const auto& [name, before, after, cause] :
       {std::array{"/vectors_data.bin/CURRENT", "", "\r\n", "a line end"},
        {"/vectors_data.bin/CURRENT", "", "\n", "save it with the name alone"},
        {"/vectors_data.bin/CURRENT", "\xef\xbb\xbf", "", "a byte order mark"},
        {"/store.json", "\xef\xbb\xbf", "", "a byte order mark"}}) {
    const std::string original = read_file(store + name);
    write_file(store + name, before + original + after);
    EXPECT_THAT(run_real({"verify", "--json", store}).out, HasSubstr(cause));
    if (run_real({"cat", store}).out.empty()) {
      EXPECT_THAT(run_real({"verify", store}).out, Not(HasSubstr("varve cat")));
    }
    write_file(store + name, original);
  }
}

TEST_F(RecordInput, FollowingTheAdviceRepairsACopiedTayStore) {
  const std::string store = filled_store("tay");
  const auto findings = [&] { return run_real({"verify", "--json", store}).out; };
  const std::string apple_double = store + "/segments/._00000000000000000001.tay";
  write_file(apple_double, "metadata");
  EXPECT_THAT(findings(), HasSubstr("move it out of the store"));
  fs::rename(apple_double, scratch_ / "moved");
  fs::create_hard_link(store + "/STORE", scratch_ / "link");
  EXPECT_THAT(findings(), HasSubstr("remove the other link"));
  fs::remove(scratch_ / "link");
  fs::remove(store + "/.tay-owner.lock");
  EXPECT_THAT(findings(), HasSubstr("create an empty .tay-owner.lock"));
  EXPECT_THAT(run_real({"append", store}).err, HasSubstr("create an empty file"));
  write_file(store + "/.tay-owner.lock", "");
  EXPECT_EQ(run_real({"append", store}).exit_code, 0);
}

}  // namespace
}  // namespace varve::test
