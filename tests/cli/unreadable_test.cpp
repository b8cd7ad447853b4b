// SPDX-License-Identifier: MIT OR Apache-2.0
// What the program says about sectors that the disk cannot read, in every format.
#include <fcntl.h>
#include <gmock/gmock.h>

#include "cli/session.hpp"
#include "io/posix_calls.hpp"
#include "tests/repair/fill_stores.hpp"
#include "tests/support.hpp"

namespace varve::test {
namespace {

class UnreadableSector : public ::testing::TestWithParam<const char*> {
 protected:
  // Returns all that it printed.
  std::string run(const std::vector<std::string>& words, int exit_code) {
    const fs::path printed = scratch_ / "printed";
    const io::Descriptor out(
        ::open(printed.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600));
    const int code =
        cli::run({formats(), store.disk, store.environment, 0, out.get(), out.get()}, words);
    const std::string text = read_file(printed);
    EXPECT_EQ(code, exit_code) << text;
    return text;
  }

  FillStore store{GetParam()};

 private:
  ScratchDirectory scratch_;
};

TEST_P(UnreadableSector, VerifyLocatesEachAndTheAdviceLeadsToAWorkingStore) {
  using ::testing::HasSubstr;
  store.append_segment(30);
  store.append(3);
  const std::string file = store.segment(0);
  const std::uint64_t first = store.kind == "kladde" ? 4 * 4096 : 512;  // past the headers
  done(store.disk.make_unreadable(file, first));
  done(store.disk.make_unreadable(file, first + 1024));

  const std::string json = run({"verify", "--json", store.k_path}, 74);
  EXPECT_THAT(json, HasSubstr(R"("schema":"varve.error/1")"));
  for (const std::uint64_t offset : {first, first + 1024}) {
    const auto length =
        std::min<std::uint64_t>(512, done(store.disk.identity_of(file)).size_bytes - offset);
    EXPECT_THAT(json, HasSubstr("\"offset\":" + std::to_string(offset) +
                                ",\"length\":" + std::to_string(length)));
  }
  EXPECT_THAT(run({"verify", store.k_path}, 74), HasSubstr("\n  varve repair /data/store"));
  const std::string refusal = run({"salvage", "--replace", store.k_path}, 74);
  EXPECT_THAT(refusal, HasSubstr("check the disk first"));
  EXPECT_THAT(refusal, HasSubstr("`varve salvage --skip-unreadable /data/store`"));
  EXPECT_THAT(run({"salvage", "--skip-unreadable", store.k_path}, 2),
              HasSubstr("varve salvage --replace --skip-unreadable"));
  run({"salvage", "--replace", "--skip-unreadable", store.k_path}, 2);
  run({"verify", store.k_path}, 0);
}

INSTANTIATE_TEST_SUITE_P(Cli, UnreadableSector, ::testing::Values("log", "tay", "jss", "kladde"),
                         [](const auto& param) { return std::string(param.param); });

}  // namespace
}  // namespace varve::test
