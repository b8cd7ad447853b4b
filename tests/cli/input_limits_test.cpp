// SPDX-License-Identifier: MIT OR Apache-2.0
// Input beyond each limit of size and nesting is refused by name, in a 1 GiB address space.
#include <gmock/gmock.h>

#include "tests/cli/fake_format.hpp"

namespace varve::test {
namespace {

struct ExceededLimit {
  const char* name;
  const char* format;
  const char* script;  // runs next to the store `s`, with the functions below
  int exit_code;
  const char* message;
};

constexpr std::string_view k_limit_functions = R"sh(
  varve() { "$0" "$@"; }
  repeat() { head -c "$2" /dev/zero | tr '\0' "$1"; }
  nested() { repeat '[' "$1"; repeat ']' "$1"; }
  row() { printf '{"kind":"create","did":"did:plc:a","collection":"a.b.c",'; cat; echo '}'; }
  job() {
    printf '{"type":"inserted","event":{"at":1,"definition":{"args":{"x":'; cat
    printf '},"definition_version":1,"max_attempts":3,"queue_key":"q","retry_policy":'
    printf '{"base_ms":1000,"cap_ms":60000,"jitter_divisor":4,"version":1},"scheduled_at":null,'
    printf '"timeout_ms":1000,"worker_key":"w"},"eligible_at":1,"expected_revision":0,'
    echo '"job_id":"00000000000000000000000000000001"}}'
  }
  cd "$1" || exit
)sh";

constexpr ExceededLimit k_exceeded_limits[] = {
    {"Line", "arena", "varve append --max-memory 8M s /dev/zero", 3, "limit of 8,388,608 bytes"},
    {"CompressedLine", "kladde", "repeat x 2000000 | gzip | varve append --max-memory 1M s", 3,
     "limit of 1,048,576 bytes"},
    {"UnclosedBrackets", "tay",
     R"({ printf '{"a":'; repeat '[' 2000000; } | varve append --max-memory 1M s)", 3,
     "limit of 1,048,576 bytes"},
    {"PlanRequest", "jss", "varve plan s /dev/zero", 3, "the request is longer than"},
    {"Receipt", "jss", "varve verify s --since-receipt /dev/zero", 3, "the receipt is longer than"},
    {"SqlInput", "jss", "yes | varve sql s", 3, "longer than 16 MiB"},
    {"SqlStatement", "jss", "repeat x 1000001 | varve sql s", 64, "longer than 1,000,000 bytes"},
    {"SqlNesting", "jss", "{ echo select; repeat '(' 200000; } | varve sql s", 64, "sql: "},
    {"JssNesting", "jss", R"({ printf '"record":'; nested 200000; } | row | varve append s)", 64,
     "nested too deeply"},
    {"JssKey", "jss", R"(printf '"rkey":"%0256d"' 0 | row | varve append s)", 64,
     R"("rkey" is 256 bytes long; the maximum is 255)"},
    {"TayNesting", "tay", "nested 200000 | job | varve append s", 64, "line 1: "},
    {"TayDepthBudget", "tay", "nested 65 | job | varve append s", 3, "--event-depth"},
    {"TayNodeBudget", "tay",
     R"({ printf '['; yes 1, | head -100000 | tr -d '\n'; printf '1]'; } | job | varve append s)",
     3, "--event-nodes"},
    {"TayByteBudget", "tay",
     R"({ printf '"'; repeat x 16777217; printf '"'; } | job | varve append s)", 3,
     "--event-bytes"},
    {"KladdeNesting", "kladde", R"({ printf '{"op":'; nested 200000; echo '}'; } | varve append s)",
     64, "line 1: "},
    {"ArenaNesting", "arena",
     R"({ printf '{"payload":{"mutations":'; nested 200000; echo '}}'; } | varve append s)", 64,
     "line 1: "},
};

class InputLimit : public testing::TestWithParam<ExceededLimit> {};

TEST_P(InputLimit, IsRefusedByNameAndLeavesTheStoreEmpty) {
  const ExceededLimit& limit = GetParam();
  const ScratchDirectory scratch;
  const std::string store = (scratch / "s").string();
  std::vector<std::string> init = {"init", "--format", limit.format, store};
  if (std::string_view(limit.format) == "arena") {
    init.insert(init.end(), {"--dimensions", "4096"});
  }
  ASSERT_EQ(run_real(init).exit_code, 0);
  const std::string script =
      std::string(k_limit_functions) +
      (address_sanitized() || thread_sanitized() ? "" : "ulimit -v 1048576; ") + limit.script;
  const RunResult result = run_command({"/bin/bash", "-c", script, VARVE_TEST_TOOL, scratch / ""});
  EXPECT_EQ(result.exit_code, limit.exit_code) << result.err;
  EXPECT_THAT(result.err, testing::HasSubstr(limit.message));
  const RunResult after = run_real({"cat", store});
  EXPECT_EQ(after.exit_code, 0) << after.err;
  EXPECT_EQ(after.out, "");
}

INSTANTIATE_TEST_SUITE_P(Stated, InputLimit, testing::ValuesIn(k_exceeded_limits),
                         [](const auto& one) { return std::string(one.param.name); });

}  // namespace
}  // namespace varve::test
